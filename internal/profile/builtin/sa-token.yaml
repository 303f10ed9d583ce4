name: sa-token
title: Sa-Token
keys: ["satoken:login:token:{id:16+}"]
encodings: [text]
user: [.]
anonymous: ["-1", "-2", "-3", "-4", "-5", "-6", "-7"] # why a token is invalid; see NotLoginException
caveats:
  - With is-share, the next login can get the revoked token again and fail; turn is-share off, or also call
    StpUtil.logout for the user.
