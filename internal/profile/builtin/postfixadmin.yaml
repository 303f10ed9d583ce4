name: postfixadmin
title: PostfixAdmin
keys: ["PHPREDIS_SESSION:{id:16+}"]
encodings: [php, igbinary, php-session]
markers: [PFA_token]
user: [sessid.username]
own_connection: true
