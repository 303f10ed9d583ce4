name: hash
title: Any Redis hash
type: hash
nested: {"*": [json, php, igbinary, pickle, marshal, java, msgpack]}
detect: fallback
caveats:
  - If the library keeps the session id at login, a revoked user stays logged out until the cookie changes; regenerate
    the id at login.
