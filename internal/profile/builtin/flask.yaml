name: flask
title: Flask-Session 0.7 or later with Flask-Login
keys: ["session:{id:16+}"]
encodings: [msgpack, json]
markers: [_permanent|_fresh]
user: [_user_id]
fresh_ids: true
saves_once_per_read: true
caveats:
  - A remember-me cookie logs a revoked user in again; also change the token that the user's get_id returns.
