name: spring
title: Spring Session with Spring Security
keys: ["*session:sessions:{id:36}"]
ambiguous_keys: ["*:sessions:{id:uuid}"] # another namespace
type: hash
nested: {"*": [java, json]}
user:
  - sessionAttr:SPRING_SECURITY_CONTEXT.authentication.principal.username
  - sessionAttr:SPRING_SECURITY_CONTEXT.authentication.principal.attributes.sub|id # OpenID Connect, OAuth 2.0
  - sessionAttr:SPRING_SECURITY_CONTEXT.authentication.principal
logged_out:
  - maxInactiveInterval=0 # the indexed repository keeps a deleted session for five minutes
  - sessionAttr:SPRING_SECURITY_CONTEXT.authentication.authenticated=false
anonymous: [] # the ids are user names
fresh_ids: true
caveats:
  - A remember-me cookie logs a revoked user in again; also change the user's password, or call removeUserTokens if
    tokens are stored.
  - With oauth2Login, the identity provider logs a revoked user in again; also end the session there.
timestamps: [lastAccessedTime]
