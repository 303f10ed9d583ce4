name: adonis
title: AdonisJS
keys: ["{id:uuid}", "{id:24}", "{id:25}"]
encodings: [json]
markers: [message, purpose]
user: [message.auth_web]
login_changes_id: true
caveats:
  - A remember-me cookie logs a revoked user in again; also delete the user's rows in remember_me_tokens.
  - With the store option encrypt, users cannot be recognised; turn it off and use encryption at rest.
