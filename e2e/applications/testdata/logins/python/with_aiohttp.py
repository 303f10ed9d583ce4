"""aiohttp-security over aiohttp-session."""

import os

import aiohttp_security as security
import aiohttp_session
from aiohttp import web
from aiohttp_session.redis_storage import RedisStorage
from redis.asyncio import Redis


class Users(security.AbstractAuthorizationPolicy):
    async def authorized_userid(self, identity):
        return identity

    async def permits(self, identity, permission, context=None):
        return True


async def page(request):
    response = web.json_response({"user": await security.authorized_userid(request)})
    match request.path:
        case "/login":
            await aiohttp_session.new_session(request)  # as its manual requires, against session fixation
            await security.remember(request, response, request.query["user"])
        case "/logout":
            await security.forget(request, response)
        case "/change":
            session = await aiohttp_session.get_session(request)
            session["n"] = session.get("n", 0) + 1
    return response


app = web.Application()
aiohttp_session.setup(app, RedisStorage(Redis.from_url(os.environ["REDIS_URL"])))
security.setup(app, security.SessionIdentityPolicy(), Users())
app.router.add_route("*", "/{action:.*}", page)
web.run_app(app, host="127.0.0.1", port=int(os.environ["PORT"]))
