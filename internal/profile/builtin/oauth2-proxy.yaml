name: oauth2-proxy
title: OAuth2 Proxy
keys: ["_oauth2_proxy-{id:16+}"]
encodings: [text]
opaque: true
detect: markers
fresh_ids: true
caveats:
  - Sessions are encrypted, so users are not recognised; set --cookie-refresh and disable the user at the identity
    provider.
