name: rails
title: Rails or Rack with Devise or Warden
keys: ["*:2::{id:64}"]
ambiguous_keys: ["2::{id:64:hex}"]
encodings: [rails-cache, json]
user:
  - "[warden.user.user.key|warden.user.*.key].0.0" # Devise: [[id], salt]
  - "[warden.user.*.key]"
fresh_ids: true
caveats:
  - A remember-me cookie logs a revoked user in again; also call Devise's forget_me! on the user.
