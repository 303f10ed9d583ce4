name: mod-auth-openidc
title: Apache with mod_auth_openidc
untested: true
ambiguous_keys: ["s:{id:43}"]
encodings: [text]
markers: [".=eyJ*..*.*.*"] # a JWE with direct encryption
opaque: true
detect: markers
caveats:
  - Sessions are encrypted, so users are not recognised; use the identity provider's back-channel logout.
