"""Users without a database: every name exists. A real application keeps Django's own users."""

from django.contrib.auth.base_user import AbstractBaseUser
from django.db import models


class User(AbstractBaseUser):
    username = models.CharField(max_length=100, primary_key=True)
    last_login = None
    USERNAME_FIELD = "username"
