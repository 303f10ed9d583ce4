name: flask-pickle
title: Flask-Session before 0.7 with Flask-Login
untested: true
keys: ["session:{id:16+}"]
encodings: [pickle]
markers: [_permanent|_fresh]
user: [_user_id]
saves_once_per_read: true
caveats:
  - A remember-me cookie logs a revoked user in again; also change the token that the user's get_id returns.
  - A login reuses the session id, so a revoked user stays logged out until the cookie changes; upgrade Flask-Session.
