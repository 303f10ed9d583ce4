name: beaker
title: Beaker
untested: true
keys: ["beaker_cache:{id:32}:session"]
encodings: [pickle base64 pickle, pickle base64 json, pickle]
markers: [_creation_time]
detect: markers
saves_once_per_read: true
caveats:
  - A login reuses the session id, so a revoked user stays logged out until the cookie changes; call regenerate_id at
    login.
