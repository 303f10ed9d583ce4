name: gitea
title: Gitea or Forgejo
keys: ["{id:16:hex}"]
encodings: [gob]
markers: [uid, uname]
user: [uid] # users can change their uname
login_changes_id: true
caveats:
  - A remember-me cookie logs a revoked user in again; also disable sign-in for the account, or delete its rows in
    auth_token.
