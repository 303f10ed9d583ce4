name: redisson-tomcat
title: Tomcat with Redisson's session manager
keys: ["*redisson:tomcat_session:{id:32}"]
type: hash
opaque: true
detect: markers
caveats:
  - Redisson's Kryo format is not supported, so users are not recognised; disable the user in the application.
