name: symfony
title: Symfony
keys: ["sf_s{id:16+}", "PHPREDIS_SESSION:{id:16+}"]
encodings: [php, igbinary, php-session]
nested: {_sf2_attributes._security_*: [php]}
markers: [_sf2_attributes]
user: # a token ends with the list of its parent class, which starts with the user; a two-factor token does not
  - _sf2_attributes._security_*.2|1.0
  - _sf2_attributes._security_*.2|1.0.0|identifier # the user's class serializes a list, or is from LDAP
  - _sf2_attributes._security_*.2.2.0 # SwitchUserToken
own_connection: true
caveats:
  - A remember-me cookie logs a revoked user in again; also change one of the user's signature_properties, or delete the
    stored tokens.
timestamps: [_sf2_meta.u]
