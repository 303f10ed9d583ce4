//go:build integration

package applications_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func nodeClients() []client {
	const (
		noList  = "the store has no list"
		noClear = "the store ends one session at a time"
	)
	return []client{
		{
			name: "express-session 1.19.0, connect-redis 11.0.0, redis 6.4.0", dir: "node/express", command: node,
			advice:          "`resave: false`, `saveUninitialized: false`",
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "express-session 1.19.0, connect-redis 8.1.0, ioredis 6.2.0", dir: "node/express-ioredis", command: node,
			advice:          "connect-redis 8: later ones do not work with ioredis",
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "express-session 1.19.0, own store, @valkey/valkey-glide 2.6.2", dir: "node/express-glide", command: node,
			advice:          "`requestTimeout: 10_000`: the default is less than a failover takes",
			breaks:          map[property]string{sessionsAreListed: noList, allCanBeCleared: noClear},
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "@fastify/session 11.1.3, fastify-session-redis-store 7.1.2, ioredis 6.2.0",
			dir:  "node/fastify", command: node,
			advice:          "@fastify/session 11.1: later ones [need more of the store](#faults-of-libraries)",
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "@fastify/session 11.2.2, own store, ioredis 6.2.0", dir: "node/fastify-script", command: node,
			advice: "a store with [`compareAndSet`](../e2e/applications/testdata/node/fastify-script/app.js)",
		},
		{
			name: "@mgcrea/fastify-session 2.4.1, @mgcrea/fastify-session-redis-store 1.0.0, ioredis 6.2.0",
			dir:  "node/fastify-mgcrea", command: node,
			userField: "data.user_id",
			breaks: map[property]string{
				loginRenewsID:     "the library cannot give a session a new id",
				sessionsAreListed: noList, allCanBeCleared: noClear,
			},
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "koa-session 7.0.2, koa-redis 4.0.1", dir: "node/koa", command: node,
			breaks:          map[property]string{sessionsAreListed: noList, allCanBeCleared: noClear},
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "koa-generic-session 2.3.1, koa-redis 4.0.1", dir: "node/koa-generic", command: node, userField: "user_id",
			breaks:          map[property]string{sessionsAreListed: noList, allCanBeCleared: noClear},
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "own hashes after Redis' guide, redis 6.4.0", dir: "node/hash", command: node, userField: "user_id",
			breaks: map[property]string{sessionsAreListed: noList, allCanBeCleared: noClear},
		},
	}
}

// node starts a directory's app.js with the packages that scripts/ci-deps installed for it.
func node(t *testing.T, appDir string) (*exec.Cmd, error) {
	t.Helper()
	program, err := exec.LookPath("node")
	if err != nil {
		return nil, fmt.Errorf("%w: scripts/ci-deps installs it", err)
	}
	packages, err := installed(appDir, "package-lock.json")
	if err != nil {
		return nil, err
	}
	// Node.js looks for packages next to the application, and the tree has none.
	above := t.TempDir()
	if err := os.CopyFS(above, os.DirFS(filepath.Join("testdata", "node"))); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(above, filepath.Base(appDir))
	if err := os.Symlink(filepath.Join(packages, "node_modules"), filepath.Join(dir, "node_modules")); err != nil {
		t.Fatal(err)
	}
	command := exec.Command(program, "app.js")
	command.Dir = dir
	return command, nil
}
