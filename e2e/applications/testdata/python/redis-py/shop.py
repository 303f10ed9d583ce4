"""A Flask application with sessions of its own. sessions.py keeps them."""

import os
import time

from flask import Flask, jsonify, request
from redis import Redis
from sessions import Sessions
from werkzeug.serving import make_server

app = Flask(__name__)
seconds = int(os.environ.get("SESSION_SECONDS", "1800"))
sessions = Sessions(Redis.from_url(os.environ["REDIS_URL"], decode_responses=True), seconds)


def respond(fields):
    return jsonify(user=fields.get("user_id"), n=int(fields.get("n", 0)))


def started(fields):
    """Responds with the cookie of a new session."""
    response = respond(fields)
    response.set_cookie("sid", sessions.create(**fields), max_age=seconds, httponly=True, samesite="Lax")
    return response


@app.get("/")
def read():
    return respond(sessions.load(request.cookies.get("sid")) or {})


@app.post("/change")
def change():
    id = request.cookies.get("sid")
    if sessions.increment(id, "n") is None:
        return started({"n": 1})
    return respond(sessions.load(id) or {})


@app.post("/login")
def log_in():
    old = request.cookies.get("sid")
    fields = sessions.load(old) or {}
    if old:
        sessions.delete(old)
    return started({**fields, "user_id": request.args["user"]})


@app.post("/logout")
def log_out():
    sessions.delete(request.cookies.get("sid", ""))
    response = respond({})
    response.delete_cookie("sid")
    return response


@app.post("/slow")
def slow():
    """Changes the session only when a file appears."""
    id = request.cookies.get("sid")
    fields = sessions.load(id) or {}
    file = request.args["file"]
    open(file + ".loaded", "w").close()
    deadline = time.monotonic() + 10
    while not os.path.exists(file) and time.monotonic() < deadline:
        time.sleep(0.005)
    if sessions.increment(id, "n") is None:
        return started({"n": 1})
    return respond(sessions.load(id) or {})


@app.get("/list")
def count():
    return jsonify(sessions=len(sessions.keys()))


@app.post("/clear")
def clear():
    for key in sessions.keys():
        sessions.redis.delete(key)
    return jsonify({})


if __name__ == "__main__":
    server = make_server("127.0.0.1", int(os.environ["PORT"]), app, threaded=True)
    print("ready", flush=True)
    server.serve_forever()
