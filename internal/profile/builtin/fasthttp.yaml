name: fasthttp
title: fasthttp/session
keys: ["session:{id:16+}"]
encodings: [base64 msgpack, msgpack]
markers: [KV]
detect: markers
caveats:
  - A login reuses the session id, so a revoked user stays logged out until the cookie changes; call Regenerate at
    login.
