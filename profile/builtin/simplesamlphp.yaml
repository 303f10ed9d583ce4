name: simplesamlphp
title: SimpleSAMLphp
keys: ["SimpleSAMLphpsession.{id:16+}"]
encodings: [php]
markers: [authData]
user: [authData.*.Attributes.uid|eduPersonPrincipalName.0]
own_connection: true
caveats:
  - Service providers keep their own sessions; also end those.
  - A login reuses the session id, so a revoked user stays logged out until the cookie changes; delete the cookie in the
    browser.
