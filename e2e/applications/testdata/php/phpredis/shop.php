<?php

// Sessions in Redis through the extension phpredis. These settings can also be in php.ini.

$url = parse_url(getenv('REDIS_URL'));
$scheme = $url['scheme'] === 'rediss' ? 'tls' : 'tcp';
ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "$scheme://{$url['host']}:{$url['port']}?" . http_build_query([
    'auth' => ['user' => $url['user'], 'pass' => $url['pass']],
    'database' => substr($url['path'] ?? '', 1) ?: null,
]));
ini_set('session.gc_maxlifetime', getenv('SESSION_SECONDS') ?: '1800');

require __DIR__ . '/../shop.php';
