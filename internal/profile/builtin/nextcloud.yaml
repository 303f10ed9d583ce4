name: nextcloud
title: Nextcloud
untested: true
keys: ["PHPREDIS_SESSION:{id:16+}"]
encodings: [php, igbinary, php-session]
markers: [encrypted_session_data]
opaque: true
detect: markers
own_connection: true
caveats:
  - Sessions are encrypted, so users are not recognised; use occ user:disable.
