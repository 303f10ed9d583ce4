name: php
title: Any PHP session
encodings: [php, igbinary, php-session]
detect: fallback
own_connection: true
caveats:
  - A login reuses the session id, so a revoked user stays logged out until the cookie changes; call
    session_regenerate_id at login.
