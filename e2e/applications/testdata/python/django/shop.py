"""A Django application with django.contrib.auth and sessions in the cache. settings.py configures the cache."""

import os
import time

from django.contrib.auth import authenticate, login, logout
from django.core.cache import cache
from django.core.servers.basehttp import run
from django.core.wsgi import get_wsgi_application
from django.http import Http404, JsonResponse
from django.urls import path
from django.views.decorators.http import require_POST


def respond(request):
    user = request.user.get_username() or None
    return JsonResponse({"user": user, "n": request.session.get("n", 0)})


@require_POST
def change(request):
    request.session["n"] = request.session.get("n", 0) + 1
    return respond(request)


@require_POST
def log_in(request):
    login(request, authenticate(request, username=request.GET["user"]))  # gives the session a new id
    return respond(request)


@require_POST
def log_out(request):
    logout(request)
    return respond(request)


@require_POST
def slow(request):
    """Saves the session only when a file appears."""
    n = request.session.get("n", 0)
    file = request.GET["file"]
    open(file + ".loaded", "w").close()
    deadline = time.monotonic() + 10
    while not os.path.exists(file) and time.monotonic() < deadline:
        time.sleep(0.005)
    request.session["n"] = n + 1
    return respond(request)


def count(request):
    if not hasattr(cache, "iter_keys"):
        raise Http404("only django-redis can list keys")
    return JsonResponse({"sessions": sum(1 for _ in cache.iter_keys("django.contrib.sessions.cache*"))})


@require_POST
def clear(request):
    cache.clear()
    return JsonResponse({})


urlpatterns = [
    path("", respond),
    path("change", change),
    path("login", log_in),
    path("logout", log_out),
    path("slow", slow),
    path("list", count),
    path("clear", clear),
]

if __name__ == "__main__":
    os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
    run(
        "127.0.0.1",
        int(os.environ["PORT"]),
        get_wsgi_application(),
        threading=True,
        on_bind=lambda _: print("ready", flush=True),
    )
