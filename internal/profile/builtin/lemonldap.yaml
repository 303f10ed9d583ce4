name: lemonldap
title: LemonLDAP::NG
keys: ["{id:64:hex}"]
encodings: [json]
markers: [_session_kind=SSO]
user: [_whatToTrace]
fresh_ids: true
caveats:
  - Handlers serve a revoked session from their local cache until it expires; shorten default_expires_in in
    localSessionStorageOptions, and handlerInternalCache.
