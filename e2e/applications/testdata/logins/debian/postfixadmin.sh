# PostfixAdmin reads its configuration from its own directory, so it runs from a copy.
cp -r /usr/share/postfixadmin "$TMPDIR"
cd "$TMPDIR/postfixadmin"
rm config.inc.php config.local.php templates_c
mkdir templates_c
touch users.db
grep -v dbconfig.inc.php /etc/postfixadmin/config.inc.php >config.inc.php
cat >config.local.php <<END
<?php
\$CONF = [
    'configured' => true,
    'database_type' => 'sqlite',
    'database_name' => '$PWD/users.db',
    'encrypt' => 'md5',
    'password_validation' => [],
    'emailcheck_resolve_domain' => 'NO',
] + \$CONF;
END
php -d session.save_path="$TMPDIR" public/upgrade.php >/dev/null
php scripts/postfixadmin-cli.php admin add ann@example.com --superadmin 1 --active 1 \
    --password correct-horse --password2 correct-horse
serve_php -t public -d session.save_handler=redis \
    -d "session.save_path='tcp://127.0.0.1:$REDIS_PORT?auth=$REDIS_PASSWORD'"
