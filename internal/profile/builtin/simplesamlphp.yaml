name: simplesamlphp
title: SimpleSAMLphp
keys: ["SimpleSAMLphpsession.{id:16+}"]
encodings: [php]
markers: [authData]
user: [authData.*.Attributes.uid|eduPersonPrincipalName.0]
fresh_ids: true
caveats:
  - Service providers keep their own sessions; also end those.
