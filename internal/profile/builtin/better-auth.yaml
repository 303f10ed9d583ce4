name: better-auth
title: better-auth with secondary storage
keys: ["better-auth:{id:32:mixed}", "{id:32:mixed}"]
encodings: [json]
markers: [session.token, session.expiresAt]
user: [session.userId]
fresh_ids: true
caveats:
  - With storeSessionInDatabase, better-auth reloads a revoked session from its database; also call revokeUserSessions.
  - With cookieCache, a revoked session stays valid until that cookie expires; keep its maxAge short.
