cp /etc/roundcube/defaults.inc.php "$TMPDIR"
cat >"$TMPDIR/config.inc.php" <<END
<?php
\$config = [
    'session_storage' => 'redis',
    'redis_hosts' => ['127.0.0.1:$REDIS_PORT:0:$REDIS_PASSWORD'],
    'imap_host' => '$BACKEND',
    'db_dsnw' => 'sqlite:///$TMPDIR/roundcube.db',
    'des_key' => 'only-for-tests-012345678',
    'log_dir' => '$TMPDIR',
    'temp_dir' => '$TMPDIR',
];
END
export ROUNDCUBE_CONFIG_DIR="$TMPDIR/"
serve_php -t /var/lib/roundcube/public_html
