<?php

// A Laravel application whose sessions, cache, rate limiter, locks and queue share one Redis connection.

require 'Illuminate/autoload.php';

use Illuminate\Auth\GenericUser;
use Illuminate\Contracts\Auth\{Authenticatable, UserProvider};
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Http\Request;
use Illuminate\Queue\{InteractsWithQueue, WorkerOptions};
use Illuminate\Support\Facades\{Auth, Cache, Facade, Queue, Route};

class Kernel extends Illuminate\Foundation\Http\Kernel
{
    protected $bootstrappers = [];
    protected $routeMiddleware = [
        'session' => Illuminate\Session\Middleware\StartSession::class,
        'throttle' => Illuminate\Routing\Middleware\ThrottleRequests::class,
        'throttle.redis' => Illuminate\Routing\Middleware\ThrottleRequestsWithRedis::class,
    ];
}

class Users implements UserProvider
{
    public function retrieveById($id) { return new GenericUser(['id' => $id, 'remember_token' => null]); }
    public function retrieveByToken($id, $token) { return null; }
    public function updateRememberToken(Authenticatable $user, $token) {}
    public function retrieveByCredentials(array $credentials) { return null; }
    public function validateCredentials(Authenticatable $user, array $credentials) { return false; }
}

class Ship implements ShouldQueue
{
    use InteractsWithQueue;

    public static string $outcome = 'no job';

    public function __construct(private string $order) {}

    public function handle()
    {
        self::$outcome = "$this->order, attempt {$this->attempts()}";
        if ($this->order === 'retry' && $this->attempts() === 1) {
            $this->release();
        }
    }
}

$url = parse_url(getenv('REDIS_URL'));
$app = new Illuminate\Foundation\Application(__DIR__);
$app['env'] = 'production';
// The prefixes are those of a new Laravel project.
$app->instance('config', new Illuminate\Config\Repository([
    'database' => ['redis' => [
        'client' => 'phpredis',
        'options' => ['prefix' => 'laravel_database_'],
        'default' => ['host' => $url['host'], 'port' => $url['port'], 'password' => $url['pass']],
    ]],
    'cache' => ['default' => 'redis', 'prefix' => 'laravel_cache', 'stores' => ['redis' => ['driver' => 'redis']]],
    'queue' => ['default' => 'redis', 'connections' => [
        'redis' => ['driver' => 'redis', 'queue' => 'default', 'retry_after' => 600, 'block_for' => 50],
    ]],
    'session' => [
        'driver' => 'redis', 'lifetime' => 30, 'expire_on_close' => false, 'lottery' => [2, 100],
        'cookie' => 'laravel_session', 'path' => '/', 'domain' => null,
    ],
    'auth' => [
        'defaults' => ['guard' => 'web'],
        'guards' => ['web' => ['driver' => 'session', 'provider' => 'users']],
        'providers' => ['users' => ['driver' => 'any']],
    ],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
]));
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);
Facade::setFacadeApplication($app);
foreach (['Auth', 'Bus', 'Cache', 'Cookie', 'Queue', 'Redis', 'Session'] as $component) {
    $app->register("Illuminate\\$component\\{$component}ServiceProvider");
}
$app->boot();
Auth::provider('any', fn () => new Users);

function page()
{
    return ['user' => Auth::id(), 'n' => session('n', 0)];
}

Route::middleware('session')->group(function () {
    Route::get('/', fn () => page());
    Route::post('/login', function () {
        Auth::loginUsingId(request('user'));
        return page();
    });
    Route::post('/logout', function () {
        Auth::logout();
        session()->invalidate();
        return page();
    });
    Route::post('/change', function () {
        usleep(50_000); // without the lock, concurrent requests would overlap and lose updates
        session()->increment('n');
        return page();
    })->block(120, 120);
});

Route::get('/limited', fn () => 'ok')->middleware('throttle:3,60');
Route::get('/limited-by-script', fn () => 'ok')->middleware('throttle.redis:3,60');

Route::get('/cache/{key}', fn ($key) => Cache::remember($key, 600, fn () => request('value')));
Route::delete('/cache/{key}', fn ($key) => json_encode(Cache::forget($key)));
Route::get('/tagged/{tag}', fn ($tag) => Cache::tags($tag)->remember('price', 600, fn () => request('value')));
Route::delete('/tagged/{tag}', fn ($tag) => json_encode(Cache::tags($tag)->flush()));

Route::post('/lock/{owner}', fn ($owner) => json_encode(Cache::lock('report', 600, $owner)->get()));
Route::delete('/lock/{owner}', fn ($owner) => json_encode(Cache::restoreLock('report', $owner)->release()));

Route::get('/jobs', fn () => Queue::size());
Route::post('/jobs/{order}', function ($order) {
    request('delay') ? Queue::later((int) request('delay'), new Ship($order)) : Queue::push(new Ship($order));
    return 'queued';
});
// The equivalent of "artisan queue:work --once --tries 2".
Route::post('/work', function () {
    app('queue.worker')->runNextJob('redis', 'default', new WorkerOptions(sleep: 0, maxTries: 2));
    return Ship::$outcome;
});

$request = Request::capture();
$request->headers->set('Accept', 'application/json'); // error pages need no views
$app->make(Kernel::class)->handle($request)->send();
