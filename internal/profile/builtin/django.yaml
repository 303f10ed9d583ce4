name: django
title: Django with cache or cached_db sessions
keys: ["*:django.contrib.sessions.cache{id:32}", "*:django.contrib.sessions.cached_db{id:32}"]
encodings: [pickle, json, msgpack, zlib pickle, gzip pickle]
user: [_auth_user_id]
fresh_ids: true
caveats:
  - With the cached_db engine, Django reloads a revoked session from its database; use the cache engine, or also change
    the user's password.
