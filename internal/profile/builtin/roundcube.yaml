name: roundcube
title: Roundcube
keys: ["{id:26}", "{id:32}"]
encodings: [php]
nested: {vars: [php, igbinary, php-session]}
markers: [ip, vars]
user: [vars.user_id]
own_connection: true
