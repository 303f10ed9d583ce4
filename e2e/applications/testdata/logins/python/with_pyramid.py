"""Pyramid's session authentication over pyramid_session_redis."""

import os

from pyramid.authentication import SessionAuthenticationHelper
from pyramid.config import Configurator
from pyramid.security import forget, remember
from werkzeug.serving import run_simple


def page(request):
    match request.path:
        case "/login":
            request.session.invalidate()  # against session fixation
            remember(request, request.GET["user"])
        case "/logout":
            forget(request)
        case "/change":
            request.session["n"] = request.session.get("n", 0) + 1
    return {"user": request.authenticated_userid}


settings = {"redis.sessions.secret": "only-for-tests", "redis.sessions.redis_url": os.environ["REDIS_URL"]}
config = Configurator(settings=settings, security_policy=SessionAuthenticationHelper())
config.include("pyramid_session_redis")
config.add_route("page", "/*action")
config.add_view(page, route_name="page", renderer="json")
run_simple("127.0.0.1", int(os.environ["PORT"]), config.make_wsgi_app(), threaded=True)
