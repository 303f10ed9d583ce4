"""A single-file Django project with login, logout and a view counter. Only REDIS_URL refers to Hydrastore."""

import os
import sys

from django.conf import settings
from django.contrib import auth
from django.core.management import execute_from_command_line
from django.http import HttpResponse
from django.urls import path
from django.views.decorators.http import require_POST
from redis.backoff import ExponentialWithJitterBackoff
from redis.retry import Retry

settings.configure(
    SECRET_KEY="change me",
    ALLOWED_HOSTS=["localhost", "127.0.0.1"],
    ROOT_URLCONF=__name__,
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
    ],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "users.sqlite3"}},
    # Not cached_db: that engine would reload a revoked session from the database.
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
    CACHES={
        "default": {
            "BACKEND": "django.core.cache.backends.redis.RedisCache",
            "LOCATION": os.environ["REDIS_URL"],
            # Without retries, Django treats a lost connection as a missing session and logs the user out.
            "OPTIONS": {"retry": Retry(ExponentialWithJitterBackoff(base=0.01, cap=1), 10)},
        }
    },
)


def text(line, status=200):
    return HttpResponse(line + "\n", content_type="text/plain", status=status)


def index(request):
    name = request.user.get_username() or "anonymous"
    request.session["views"] = request.session.get("views", 0) + 1
    return text(f"user: {name}, views: {request.session['views']}")


@require_POST
def login(request):
    user = auth.authenticate(request, username=request.POST.get("user"), password=request.POST.get("password"))
    if user is None:
        return text("wrong user name or password", status=401)
    auth.login(request, user)
    return text("logged in")


@require_POST
def logout(request):
    auth.logout(request)
    return text("logged out")


urlpatterns = [path("", index), path("login", login), path("logout", logout)]

if __name__ == "__main__":
    execute_from_command_line(sys.argv)
