name: lua-resty-session
title: OpenResty with lua-resty-session
untested: true
keys: ["session:{id:43}"]
encodings: [text]
opaque: true
detect: never
fresh_ids: true
caveats:
  - Sessions are encrypted, so users are not recognised; disable the user at the identity provider.
