name: aspnet
title: ASP.NET Core
untested: true
keys: ["{id:uuid}"]
type: hash
markers: [absexp, sldexp, "data=\x02*"] # the revision of the session format
opaque: true
detect: markers
caveats:
  - The login is in a cookie, not in the session; call UpdateSecurityStampAsync to log a user out.
