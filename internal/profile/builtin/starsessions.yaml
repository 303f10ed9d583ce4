name: starsessions
title: Starlette or FastAPI with starsessions
untested: true
keys: ["starsessions.{id:16+}"]
encodings: [json]
markers: [__metadata__]
detect: markers
caveats:
  - A login reuses the session id, so a revoked user stays logged out until the cookie changes; call
    regenerate_session_id at login.
