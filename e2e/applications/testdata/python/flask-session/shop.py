"""A Flask application with Flask-Session and Flask-Login."""

import os
import time

from flask import Flask, jsonify, request, session
from flask_login import LoginManager, UserMixin, current_user, login_user, logout_user
from flask_session import Session
from redis import Redis
from werkzeug.serving import make_server

app = Flask(__name__)
app.config.update(
    SECRET_KEY="only-for-tests",
    SESSION_TYPE="redis",
    SESSION_REDIS=Redis.from_url(os.environ["REDIS_URL"]),
    PERMANENT_SESSION_LIFETIME=int(os.environ.get("SESSION_SECONDS", "1800")),
)
Session(app)
logins = LoginManager(app)


class User(UserMixin):
    def __init__(self, name):
        self.id = name


@logins.user_loader
def load_user(name):
    return User(name)


@app.get("/")
def respond():
    return jsonify(user=current_user.get_id(), n=session.get("n", 0))


@app.post("/change")
def change():
    session["n"] = session.get("n", 0) + 1
    return respond()


@app.post("/login")
def log_in():
    app.session_interface.regenerate(session)  # gives the session a new id
    login_user(User(request.args["user"]))
    return respond()


@app.post("/logout")
def log_out():
    logout_user()
    session.clear()
    return jsonify(user=None, n=0)


@app.post("/slow")
def slow():
    """Saves the session only when a file appears."""
    n = session.get("n", 0)
    file = request.args["file"]
    open(file + ".loaded", "w").close()
    deadline = time.monotonic() + 10
    while not os.path.exists(file) and time.monotonic() < deadline:
        time.sleep(0.005)
    session["n"] = n + 1
    return respond()


if __name__ == "__main__":
    server = make_server("127.0.0.1", int(os.environ["PORT"]), app, threaded=True)
    print("ready", flush=True)
    server.serve_forever()
