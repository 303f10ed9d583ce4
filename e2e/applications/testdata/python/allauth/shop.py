"""A Django application whose sessions, cache and allauth rate limits share one Redis URL."""

import os
import tempfile

import django
from django.conf import settings

settings.configure(
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
    CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": os.environ["REDIS_URL"]}},
    ACCOUNT_RATE_LIMITS={"login_failed": "3/h/key"},
    ACCOUNT_EMAIL_VERIFICATION="none",
    LOGIN_REDIRECT_URL="/",
    SECRET_KEY="only-for-tests",
    ALLOWED_HOSTS=["127.0.0.1"],
    USE_X_FORWARDED_HOST=True,
    ROOT_URLCONF=__name__,
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": tempfile.mkdtemp() + "/users.db"}},
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "allauth", "allauth.account"],
    AUTHENTICATION_BACKENDS=["allauth.account.auth_backends.AuthenticationBackend"],
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],  # fast, for tests only
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True}],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
        "allauth.account.middleware.AccountMiddleware",
    ],
)
django.setup()

from django.contrib.auth.hashers import make_password
from django.contrib.auth.models import User
from django.core.cache import cache
from django.core.management import call_command
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, JsonResponse
from django.urls import include, path
from django.views.decorators.cache import cache_page


def cached(request, key):
    if request.method == "DELETE":
        return HttpResponse(cache.delete_pattern(key))
    return HttpResponse(cache.get_or_set(key, request.GET["value"], 600))


def change(request):
    request.session["n"] = request.session.get("n", 0) + 1
    return HttpResponse()


def count(request):
    """Increments a counter by reading and writing it under a lock."""
    with cache.lock("count-lock", timeout=120):
        n = cache.get("count", 0) + 1
        cache.set("count", n, None)
    return HttpResponse(n)


@cache_page(600)
def large(request):
    cache.add("renderings", 0)
    return HttpResponse(str(cache.incr("renderings")) * 500_000)


urlpatterns = [
    path("", lambda request: JsonResponse({"user": request.user.get_username()})),
    path("accounts/", include("allauth.urls")),
    path("cache/<key>", cached),
    path("change", change),
    path("count", count),
    path("large", large),
]

call_command("migrate", verbosity=0)
# Each process has its own database. Sessions are bound to the password hash, so the salt is the same in all of them.
for name in ["ann", "bob"]:
    User.objects.create(username=name, password=make_password("correct-horse", salt="s" * 32))
run(
    "127.0.0.1",
    int(os.environ["PORT"]),
    get_wsgi_application(),
    threading=True,
    on_bind=lambda _: print("ready", flush=True),
)
