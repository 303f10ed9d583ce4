<?php

// Sessions in Redis through the session handler of Predis.

require 'Predis/autoload.php';

$url = parse_url(getenv('REDIS_URL'));
$redis = new Predis\Client([
    'scheme' => $url['scheme'] === 'rediss' ? 'tls' : 'tcp',
    'host' => $url['host'],
    'port' => $url['port'],
    'username' => $url['user'],
    'password' => $url['pass'],
    'database' => substr($url['path'] ?? '', 1) ?: null,
], ['prefix' => 'sess:']);
$handler = new Predis\Session\Handler($redis, ['gc_maxlifetime' => getenv('SESSION_SECONDS') ?: 1800]);
$handler->register();

require __DIR__ . '/../shop.php';
