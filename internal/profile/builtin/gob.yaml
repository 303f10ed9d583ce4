name: gob
title: Any gob value
encodings: [gob]
detect: fallback
caveats:
  - If the library keeps the session id at login, a revoked user stays logged out until the cookie changes; regenerate
    the id at login.
