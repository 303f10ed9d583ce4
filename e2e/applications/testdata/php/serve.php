<?php

// Starts PHP's own web server for one application: php serve.php APPLICATION.php [-d SETTING=VALUE]...

$address = '127.0.0.1:' . getenv('PORT');
if (pcntl_fork() === 0) {
    for ($tries = 0; $tries < 1000; $tries++) {
        if ($connection = @stream_socket_client("tcp://$address")) {
            echo "ready\n";
            break;
        }
        usleep(10_000);
    }
    exit;
}
// The server handles one request at a time unless it has workers.
putenv('PHP_CLI_SERVER_WORKERS=4');
pcntl_exec(PHP_BINARY, [...array_slice($argv, 2), '-S', $address, $argv[1]]);
