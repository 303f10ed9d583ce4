# Catalyst with Catalyst::Plugin::Authentication.

use v5.36;
use Plack::Loader;
use Redis;

package Shop::Controller::Root {
    use parent 'Catalyst::Controller';
    __PACKAGE__->config(namespace => '');

    sub page : Path { }
    sub change : Local ($self, $c) { $c->session->{n}++ }
    sub logout : Local ($self, $c) { $c->logout; $c->delete_session }
    sub end : Private ($self, $c) { $c->res->body($c->user_exists ? '"' . $c->user->id . '"' : 'null') }

    sub login : Local ($self, $c) {
        $c->change_session_id;
        $c->authenticate($c->req->body_parameters);
    }
}

package Shop {
    use Catalyst qw(Authentication Session Session::State::Cookie Session::Store::Redis);
    Shop->log(Catalyst::Log->new(qw(warn error fatal)));
    Shop->config('Plugin::Authentication' => {default => {
        credential => {class => 'Password', password_type => 'clear'},
        store      => {class => 'Minimal', users => {ann => {password => 'correct-horse'}}},
    }});
    Shop->setup;
    # The plugin has no setting for a password.
    Shop->_session_redis_storage(
        Redis->new(server => "127.0.0.1:$ENV{REDIS_PORT}", password => $ENV{REDIS_PASSWORD}, reconnect => 5));
}

Plack::Loader->load('Starlet', host => '127.0.0.1', port => $ENV{PORT}, max_workers => 4)->run(Shop->psgi_app);
