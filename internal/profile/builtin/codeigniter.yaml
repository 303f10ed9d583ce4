name: codeigniter
title: CodeIgniter with Shield
untested: true
keys: ["*ci_session:{id:16+}"]
encodings: [php, igbinary, php-session]
markers: [__ci_last_regenerate]
user: [user.id]
logged_out: ["user.auth_action=?*"] # a second factor or an activation is pending
own_connection: true
caveats:
  - A remember-me cookie logs a revoked user in again; also delete the user's rows in auth_remember_tokens.
