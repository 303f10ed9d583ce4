<?php
// Prints stored sessions as PHP writes them, one a line: a name, paths, and the value in hex; see owner_test.go. Needs the extension igbinary.
namespace Symfony\Component\Security\Core\User {
    class InMemoryUser {
        function __construct(private string $username, private ?string $password, private array $roles = []) {}
    }
}
namespace Symfony\Component\Security\Core\Authentication\Token {
    class UsernamePasswordToken { // the parts of the real classes that matter: __serialize of it and of AbstractToken
        function __construct(private object $user, private string $firewall) {}
        function __serialize(): array { return [null, $this->firewall, [$this->user, true, null, [], ['ROLE_USER']]]; }
    }
    class PostAuthenticationToken extends UsernamePasswordToken {
        function __construct(private object $who) {}
        function __serialize(): array { return ['main', [$this->who, true, null, [], ['ROLE_USER']]]; }
    }
}
namespace Scheb\TwoFactorBundle\Security\Authentication\Token {
    class TwoFactorToken {
        function __construct(private object $token) {}
        function __serialize(): array { return [$this->token, 'main', [], ['totp'], []]; }
    }
}
namespace {
    ob_start(); // a session cannot start after output
    class Cart { public $items = [7, 8]; protected $sum = 1.5; private $owner = null; function __construct() { $this->owner = $this; } }
    enum Colour { case Red; }
    function show($name, $path, $value) { echo "php-$name $path ", bin2hex($value), "\n"; }
    $cart = new Cart;
    $text = 'c0ffee';
    $all = ['cart' => $cart, 'again' => $cart, 'colour' => Colour::Red, 'at' => new DateTime('2026-12-18'), 'a' => [1, -2, 70000, -70000, PHP_INT_MAX],
        'csrf' => $text, 'same' => $text, 'no' => false, 'none' => null, 'empty' => '', 'long' => str_repeat('é', 200)];
    $shared = ['id' => 42, 'name' => 'ann'];
    $all['first'] = &$shared;
    $all['user'] = &$shared;
    $null = null;
    $all['null'] = &$null;
    $all['nothing'] = &$null;
    $bool = true;
    $all['yes'] = &$bool;
    $all['true'] = &$bool;
    $number = 42;
    $all['n'] = &$number;
    $all['user_id'] = &$number;
    foreach (['php', 'php_serialize', 'igbinary'] as $handler) {
        ini_set('session.serialize_handler', $handler);
        ini_set('session.use_cookies', 0);
        ini_set('session.cache_limiter', '');
        session_save_path(sys_get_temp_dir());
        session_start();
        $_SESSION = $all;
        show($handler, 'user,user_id,again.owner.items.0=7,a.3=-70000,same=c0ffee', session_encode());
        session_destroy();
    }
    $user = new Symfony\Component\Security\Core\User\InMemoryUser('42', 'secret');
    foreach (['UsernamePasswordToken', 'PostAuthenticationToken'] as $class) {
        $class = "Symfony\\Component\\Security\\Core\\Authentication\\Token\\$class";
        $token = new $class($user, 'main');
        $attributes = ['_security.last_username' => 'bob', '_security_main' => serialize($token)];
        show('symfony', '-', '_sf2_attributes|' . serialize($attributes) . '_sf2_meta|a:0:{}');
    }
    $half = new Scheb\TwoFactorBundle\Security\Authentication\Token\TwoFactorToken($token);
    show('symfony-half', '-=', '_sf2_attributes|' . serialize(['_security_main' => serialize($half)]));
    $login = 'login_web_59ba36addc2b2f9401580f014c7f58ea4e30989d';
    show('laravel', '-', serialize(serialize(['_token' => 'x', $login => 42])));
    show('laravel-json', '-', serialize(json_encode(['_token' => 'x', $login => 42])));
    show('laravel-half', '-=', serialize(serialize(['_token' => 'x', 'login.id' => 42])));
}
