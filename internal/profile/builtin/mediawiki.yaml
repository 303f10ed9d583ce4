name: mediawiki
title: MediaWiki
keys: ["*:MWSession:{id:32}"]
encodings: [php]
markers: [metadata.provider]
user: [metadata.userId]
own_connection: true
caveats:
  - A remember-me cookie logs a revoked user in again; also run the maintenance script invalidateUserSessions.php.
