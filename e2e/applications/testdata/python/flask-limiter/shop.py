"""A Flask application whose sessions and rate limits share one Redis URL."""

import os

from flask import Flask, jsonify, request, session
from flask_limiter import Limiter
from flask_limiter.util import get_remote_address
from flask_login import LoginManager, UserMixin, current_user, login_user, logout_user
from flask_session import Session
from redis import Redis
from werkzeug.serving import make_server

url = os.environ["REDIS_URL"]
app = Flask(__name__)
app.config.update(SECRET_KEY="only-for-tests", SESSION_TYPE="redis", SESSION_REDIS=Redis.from_url(url))
Session(app)


class User(UserMixin):
    def __init__(self, name):
        self.id = name


LoginManager(app).user_loader(User)

# Each strategy has its own Lua scripts.
for strategy in ["fixed-window", "moving-window", "sliding-window-counter"]:
    limiter = Limiter(get_remote_address, app=app, storage_uri=url, strategy=strategy, key_prefix=strategy)
    app.add_url_rule(f"/limited/{strategy}", strategy, limiter.limit("3/hour")(lambda: "ok"))


@app.post("/reset")
def reset():
    """Deletes the counters of all strategies, with a script that calls KEYS."""
    return str(limiter.storage.reset())


@app.get("/")
def page():
    return jsonify(user=current_user.get_id())


@app.post("/login")
def login():
    login_user(User(request.args["user"]))
    return page()


@app.post("/logout")
def logout():
    logout_user()
    session.clear()
    return page()


server = make_server("127.0.0.1", int(os.environ["PORT"]), app, threaded=True)
print("ready", flush=True)
server.serve_forever()
