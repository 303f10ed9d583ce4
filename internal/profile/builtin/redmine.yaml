name: redmine
title: Redmine
untested: true
keys: ["*:2::{id:64}"]
encodings: [rails-cache]
markers: [tk]
user: [user_id]
fresh_ids: true
caveats:
  - An autologin cookie logs a revoked user in again; also lock the account or change its password.
