export SIMPLESAMLPHP_CONFIG_DIR="$TMPDIR"
cat >"$TMPDIR/config.php" <<END
<?php
require_once 'Predis/autoload.php';
\$config = [
    'store.type' => 'redis',
    'store.redis.host' => '127.0.0.1',
    'store.redis.port' => $REDIS_PORT,
    'store.redis.password' => '$REDIS_PASSWORD',
    'baseurlpath' => 'http://127.0.0.1:$PORT/',
    'secretsalt' => 'only-for-tests',
    'module.enable' => ['exampleauth' => true],
    'logging.handler' => 'errorlog',
    'logging.level' => SimpleSAML\Logger::ERR,
    'session.cookie.secure' => false,
    'tempdir' => '$TMPDIR',
];
END
# Opening the login form of the second source writes the session.
cat >"$TMPDIR/authsources.php" <<'END'
<?php
$config = [
    'users' => ['exampleauth:UserPass', 'ann:correct-horse' => ['uid' => ['ann']]],
    'users2' => ['exampleauth:UserPass'],
];
END
serve_php -t /usr/share/simplesamlphp/www
