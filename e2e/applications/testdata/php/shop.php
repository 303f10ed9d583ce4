<?php

// The pages of the PHP applications. Nothing here depends on where PHP keeps its sessions.

function respond(): void
{
    header('Content-Type: application/json');
    echo json_encode(['user' => $_SESSION['user_id'] ?? null, 'n' => $_SESSION['n'] ?? 0]);
}

function change(): void
{
    $_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1;
}

function logIn(): void
{
    session_regenerate_id(true);
    $_SESSION['user_id'] = $_GET['user'];
}

function logOut(): void
{
    $_SESSION = [];
    setcookie(session_name(), '', ['expires' => 1, 'path' => '/']);
    session_destroy();
}

/** Saves the session only when a file appears. */
function slow(): void
{
    touch($_GET['file'] . '.loaded');
    for ($tries = 0; $tries < 2000 && !file_exists($_GET['file']); $tries++) {
        usleep(5_000);
        clearstatcache();
    }
    change();
}

$pages = [
    'GET /' => fn () => null,
    'POST /change' => change(...),
    'POST /login' => logIn(...),
    'POST /logout' => logOut(...),
    'POST /slow' => slow(...),
];
$page = $pages[$_SERVER['REQUEST_METHOD'] . ' ' . parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH)] ?? null;
if ($page === null) {
    http_response_code(404);
    exit;
}
session_start(['cookie_httponly' => true, 'cookie_samesite' => 'Lax']);
$page();
respond();
