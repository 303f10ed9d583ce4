"""Flask-AppBuilder's own views over Flask-Session."""

import os

from flask import Flask
from flask_appbuilder import AppBuilder
from flask_session import Session
from flask_sqlalchemy import SQLAlchemy
from redis import Redis
from werkzeug.security import generate_password_hash

app = Flask(__name__, instance_path=os.environ["TMPDIR"])
app.config.update(
    SECRET_KEY="only-for-tests",
    SESSION_TYPE="redis",
    SESSION_REDIS=Redis.from_url(os.environ["REDIS_URL"]),
    SQLALCHEMY_DATABASE_URI="sqlite:///users.db",
)
Session(app)
with app.app_context():
    users = AppBuilder(app, SQLAlchemy(app).session).sm
    password = generate_password_hash("correct-horse", "pbkdf2:sha256:1")
    users.add_user("ann", "Ann", "Example", "ann@example.com", users.find_role("Public"), hashed_password=password)
app.run(port=int(os.environ["PORT"]))
