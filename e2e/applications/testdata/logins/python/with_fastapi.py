"""FastAPI Users with its own routes, cookie transport and Redis strategy."""

import os
from types import SimpleNamespace

import uvicorn
from fastapi import Depends, FastAPI
from fastapi_users import BaseUserManager, FastAPIUsers, IntegerIDMixin
from fastapi_users.authentication import AuthenticationBackend, CookieTransport, RedisStrategy
from redis.asyncio import Redis

ann = SimpleNamespace(id=1, name="ann", is_active=True)


class Users(IntegerIDMixin, BaseUserManager):
    async def get(self, id):
        return {ann.id: ann}[id]

    async def authenticate(self, credentials):
        return ann if (credentials.username, credentials.password) == ("ann", "correct-horse") else None


strategy = RedisStrategy(Redis.from_url(os.environ["REDIS_URL"], decode_responses=True), lifetime_seconds=1800)
backend = AuthenticationBackend("redis", CookieTransport(cookie_secure=False), lambda: strategy)
users = FastAPIUsers(lambda: Users(None), [backend])
app = FastAPI()
app.include_router(users.get_auth_router(backend))


@app.get("/")
def page(user=Depends(users.current_user())):
    return {"user": user.name}


uvicorn.run(app, port=int(os.environ["PORT"]), log_level="warning")
