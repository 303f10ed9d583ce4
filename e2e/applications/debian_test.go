//go:build integration

package applications_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// The applications of these languages use the session libraries that Debian has.

func phpClients() []client {
	const atLogIn = "at the log-in: `session_regenerate_id(true)`"
	return []client{
		{
			name: "PHP 8.2, phpredis 5.3.7", folder: "php/phpredis", command: php(), userField: "user_id", advice: atLogIn,
			breaks: phpBreaks(), breaksOverRedis: redisStoresLateSaves(),
		},
		{
			name: "phpredis 5.3.7 with strict mode", folder: "php/phpredis", variant: "strict",
			userField: "user_id", advice: atLogIn,
			command: php("session.use_strict_mode=1"),
			breaks:  phpBreaks(), breaksOverRedis: redisStoresLateSaves(),
		},
		{
			name: "phpredis 5.3.7 with locks", folder: "php/phpredis", variant: "locking", userField: "user_id", advice: atLogIn,
			command: php("redis.session.locking_enabled=1"),
			breaks:  phpBreaks(), breaksOverRedis: redisStoresLateSaves(),
		},
		{
			name: "PHP 8.2, predis 1.1.10", folder: "php/predis", command: php(), userField: "user_id", advice: atLogIn,
			breaks: phpBreaks(), breaksOverRedis: redisStoresLateSaves(),
		},
	}
}

func phpBreaks() map[promise]string {
	breaks := neitherListNorClear()
	breaks[viewsMakeNothing] = "session_start stores an empty session for each visitor"
	return breaks
}

func rubyClients() []client {
	return []client{{
		name: "redis-rack 2.1.2, Warden 1.2.8", folder: "ruby/redis-rack",
		advice: "`expire_after`: without it, the policy says how long sessions live",
		breaks: neitherListNorClear(), breaksOverRedis: redisStoresLateSaves(),
		command: func(_ *testing.T, folder string) (*exec.Cmd, error) {
			return fromDebian(folder, []string{"ruby", "shop.rb"}, "ruby", "-rpuma", "-rredis-rack", "-rwarden", "-e", "")
		},
	}}
}

func perlClients() []client {
	return []client{{
		name: "Catalyst 5.90, Catalyst::Plugin::Session::Store::Redis 0.900", folder: "perl/catalyst",
		userField: "user_id", breaks: neitherListNorClear(), breaksOverRedis: redisStoresLateSaves(),
		command: func(_ *testing.T, folder string) (*exec.Cmd, error) {
			return fromDebian(folder, []string{"perl", "serve.pl"},
				"perl", "-MCatalyst", "-MCatalyst::Plugin::Session::Store::Redis", "-MStarlet", "-e", "1")
		},
	}}
}

// php starts shop.php of a folder in PHP's own web server, with settings as in php.ini.
func php(settings ...string) func(t *testing.T, folder string) (*exec.Cmd, error) {
	return func(_ *testing.T, folder string) (*exec.Cmd, error) {
		line := []string{"php", "../serve.php", "shop.php"}
		for _, setting := range settings {
			line = append(line, "-d", setting)
		}
		return fromDebian(folder, line, "php", "-r", "new Redis; require 'Predis/autoload.php';")
	}
}

// fromDebian makes the command line that starts the application of a folder. The command check fails where a library is
// missing.
func fromDebian(folder string, line []string, check ...string) (*exec.Cmd, error) {
	if output, err := exec.Command(check[0], check[1:]...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("the libraries of %s are missing: run scripts/ci-deps (%w)\n%s", folder, err, output)
	}
	command := exec.Command(line[0], slices.Clone(line[1:])...)
	command.Dir = filepath.Join("testdata", folder)
	return command, nil
}
