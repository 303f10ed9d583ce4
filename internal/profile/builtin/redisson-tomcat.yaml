name: redisson-tomcat
title: Tomcat with Redisson's session manager
untested: true
keys: ["*redisson:tomcat_session:{id:32}"]
type: hash
opaque: true
detect: markers
caveats:
  - Tomcat serves a revoked session from its memory, because it only writes to the store; invalidate the session in
    the application.
  - Redisson's Kryo format is not supported, so users are not recognised; disable the user in the application.
