name: java
title: Any serialized Java value
encodings: [java]
detect: fallback
caveats:
  - If the library keeps the session id at login, a revoked user stays logged out until the cookie changes; regenerate
    the id at login.
