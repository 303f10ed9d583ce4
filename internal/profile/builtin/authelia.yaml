name: authelia
title: Authelia
untested: true
keys: ["authelia-session:{id:32:any}"]
encodings: [text]
opaque: true
detect: markers
caveats:
  - Sessions are encrypted, so users are not recognised; disable the user in the authentication backend.
