"""An authentication backend that accepts every user name."""

from django.contrib.auth.backends import BaseBackend

from .models import User


class AllowAllBackend(BaseBackend):
    def authenticate(self, request, username=None):
        return User(username=username)

    def get_user(self, user_id):
        return User(username=user_id)
