//go:build integration

package applications_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// The applications in these languages use Debian's session libraries.

func phpClients() []client {
	const atLogIn = "at login: `session_regenerate_id(true)`"
	return []client{
		{
			name: "PHP 8.2, phpredis 5.3.7", dir: "php/phpredis", command: php(), userField: "user_id", advice: atLogIn,
			breaks: phpBreaks(), breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "phpredis 5.3.7 with strict mode", dir: "php/phpredis", variant: "strict",
			userField: "user_id", advice: atLogIn,
			command: php("session.use_strict_mode=1"),
			breaks:  phpBreaks(), breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "phpredis 5.3.7 with locks", dir: "php/phpredis", variant: "locking", userField: "user_id", advice: atLogIn,
			command: php("redis.session.locking_enabled=1"),
			breaks:  phpBreaks(), breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "PHP 8.2, predis 1.1.10", dir: "php/predis", command: php(), userField: "user_id", advice: atLogIn,
			breaks: phpBreaks(), breaksOverRedis: redisAcceptsStaleWrites(),
		},
	}
}

func phpBreaks() map[property]string {
	breaks := neitherListNorClear()
	breaks[viewsCreateNoSession] = "session_start stores an empty session for every anonymous request"
	return breaks
}

func rubyClients() []client {
	return []client{{
		name: "redis-rack 2.1.2, Warden 1.2.8", dir: "ruby/redis-rack",
		advice: "`expire_after`: without it, sessions never expire",
		breaks: neitherListNorClear(), breaksOverRedis: redisAcceptsStaleWrites(),
		command: func(_ *testing.T, appDir string) (*exec.Cmd, error) {
			return fromDebian(appDir, []string{"ruby", "shop.rb"}, "ruby", "-rpuma", "-rredis-rack", "-rwarden", "-e", "")
		},
	}}
}

func perlClients() []client {
	return []client{{
		name: "Catalyst 5.90, Catalyst::Plugin::Session::Store::Redis 0.900", dir: "perl/catalyst",
		userField: "user_id", breaks: neitherListNorClear(), breaksOverRedis: redisAcceptsStaleWrites(),
		command: func(_ *testing.T, appDir string) (*exec.Cmd, error) {
			return fromDebian(appDir, []string{"perl", "serve.pl"},
				"perl", "-MCatalyst", "-MCatalyst::Plugin::Session::Store::Redis", "-MStarlet", "-e", "1")
		},
	}}
}

// php starts a directory's shop.php in PHP's built-in web server, with php.ini settings.
func php(settings ...string) func(t *testing.T, appDir string) (*exec.Cmd, error) {
	return func(_ *testing.T, appDir string) (*exec.Cmd, error) {
		line := []string{"php", "../serve.php", "shop.php"}
		for _, setting := range settings {
			line = append(line, "-d", setting)
		}
		return fromDebian(appDir, line, "php", "-r", "new Redis; require 'Predis/autoload.php';")
	}
}

// fromDebian returns the command that starts a directory's application. The command check fails if a library is
// missing.
func fromDebian(appDir string, line []string, check ...string) (*exec.Cmd, error) {
	if output, err := exec.Command(check[0], check[1:]...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("the libraries of %s are missing: run scripts/ci-deps (%w)\n%s", appDir, err, output)
	}
	command := exec.Command(line[0], slices.Clone(line[1:])...)
	command.Dir = filepath.Join("testdata", appDir)
	return command, nil
}
