export MW_CONFIG_FILE="$TMPDIR/LocalSettings.php"
php /usr/share/mediawiki/maintenance/install.php --confpath "$TMPDIR" --dbtype sqlite --dbpath "$TMPDIR" \
    --server "http://127.0.0.1:$PORT" --scriptpath '' --pass correct-horse Wiki Ann
cat >>"$MW_CONFIG_FILE" <<END
\$wgObjectCaches['redis'] = [
    'class' => 'RedisBagOStuff',
    'servers' => ['127.0.0.1:$REDIS_PORT'],
    'password' => '$REDIS_PASSWORD',
];
\$wgMainCacheType = \$wgSessionCacheType = 'redis';
\$wgCacheDirectory = '$TMPDIR';
\$wgPasswordConfig['pbkdf2']['cost'] = '1';
END
serve_php -t /usr/share/mediawiki
