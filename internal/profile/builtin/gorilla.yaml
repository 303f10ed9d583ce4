name: gorilla
title: gorilla/sessions or gin-contrib/sessions
keys: ["session_{id:52}", "session:{id:103}"]
encodings: [gob]
detect: markers
caveats:
  - A login reuses the session id, so a revoked user stays logged out until the cookie changes; clear the session's ID
    at login.
