name: django-redis-sessions
title: Django with django-redis-sessions
untested: true
keys: ["session:{id:32}", "{id:32}"]
encodings: [django-signed json, django-signed pickle]
user: [_auth_user_id]
