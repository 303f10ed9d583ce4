"""Flask-Security's own views over Flask-Session."""

import os

from flask import Flask
from flask_security import Security, SQLAlchemyUserDatastore, current_user
from flask_security.models import fsqla_v3 as models
from flask_session import Session
from flask_sqlalchemy import SQLAlchemy
from redis import Redis

app = Flask(__name__, instance_path=os.environ["TMPDIR"])
app.config.update(
    SECRET_KEY="only-for-tests",
    SESSION_TYPE="redis",
    SESSION_REDIS=Redis.from_url(os.environ["REDIS_URL"]),
    SQLALCHEMY_DATABASE_URI="sqlite:///users.db",
    SECURITY_PASSWORD_HASH="plaintext",
    SECURITY_PASSWORD_SALT="only-for-tests",
    SECURITY_EMAIL_VALIDATOR_ARGS={"check_deliverability": False},
)
Session(app)
db = SQLAlchemy(app)
models.FsModels.set_db_info(db)


class Role(db.Model, models.FsRoleMixin):
    pass


class User(db.Model, models.FsUserMixin):
    pass


users = SQLAlchemyUserDatastore(db, User, Role)
Security(app, users)
app.add_url_rule("/", "page", lambda: {"user": current_user.get_id()})
with app.app_context():
    db.create_all()
    # The session holds fs_uniquifier, which is random by default.
    users.create_user(email="ann@example.com", password="correct-horse", fs_uniquifier="ann")
    users.commit()
app.run(port=int(os.environ["PORT"]))
