name: laravel
title: Laravel
keys: # Laravel 5 to 13; its rate limiters use SHA-1 digests under the same prefixes
  - "*_cache:{id:40:mixed}"
  - "*_cache_:{id:40:mixed}"
  - "*_cache_{id:40:mixed}"
  - "*-cache-{id:40:mixed}"
  - "*_database_{id:40:mixed}"
  - "*-database-{id:40:mixed}"
encodings: [php php, php json]
markers: [_token]
user: # the name of the guard, and the SHA-1 of the name of its class
  - login_web_59ba36addc2b2f9401580f014c7f58ea4e30989d
  - login_*_????????????????????????????????????????
own_connection: true
caveats:
  - A remember-me cookie logs a revoked user in again; also replace the user's remember_token.
  - With SESSION_ENCRYPT=true, users cannot be recognised; turn it off and use encryption at rest.
