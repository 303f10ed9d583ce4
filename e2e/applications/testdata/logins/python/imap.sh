# The IMAP server at which Roundcube checks passwords.
exec pymap --host 127.0.0.1 --port "$PORT" --no-tls --no-service managesieve --no-service admin \
    dict --demo-user ann --demo-password correct-horse
