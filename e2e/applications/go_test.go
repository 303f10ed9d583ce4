//go:build integration

package applications_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

func goClients() []client {
	const (
		noList  = "the store has no list"
		noClear = "the store ends one session at a time"
		oldID   = "the next log-in may use the old id, so a late save cannot be told from it"
	)
	return []client{
		{
			name: "fiber 3.7.0, gofiber/storage/redis 3.4.3, go-redis 9.24.1", folder: "go/fiber",
			userField: "user_id", advice: "at the log-in: `Regenerate`", command: goProgram,
			breaks:          map[promise]string{viewsMakeNothing: "the middleware stores a session for every visitor"},
			breaksOverRedis: redisStoresLateSaves(),
		},
		{
			name: "scs 2.9.0, redisstore, redigo 1.9.3", folder: "go/scs",
			userField: "user_id", advice: "at the log-in: `RenewToken`", command: goProgram,
			breaks:          map[promise]string{allCanBeEnded: noClear},
			breaksOverRedis: redisStoresLateSaves(),
		},
		{
			name: "scs 2.9.0, goredisstore, go-redis 9.24.1", folder: "go/scs",
			userField: "user_id", advice: "at the log-in: `RenewToken`", variant: "goredis",
			command:         func(t *testing.T, folder string) (*exec.Cmd, error) { return goProgram(t, folder+"-goredis") },
			breaks:          map[promise]string{allCanBeEnded: noClear},
			breaksOverRedis: redisStoresLateSaves(),
		},
		{
			name: "gorilla/sessions 1.4.0, boj/redistore 1.4.1, redigo 1.9.3", folder: "go/gorilla",
			userField: "user_id", advice: "at the log-in: `session.ID = \"\"`", command: goProgram,
			breaks: map[promise]string{
				lateSaveAfterView: oldID, sessionsAreListed: noList, allCanBeEnded: noClear,
			},
			breaksOverRedis: redisStoresLateSaves(),
		},
		{
			name: "gin 1.12.0, gin-contrib/sessions 1.0.4, redigo 1.9.3", folder: "go/gin",
			userField: "user_id", command: goProgram,
			breaks: map[promise]string{
				logInRenews:       "the library cannot give a session a new id",
				lateSaveAfterView: oldID, sessionsAreListed: noList, allCanBeEnded: noClear,
			},
			breaksOverRedis: map[promise]string{
				lateSaveIsLost:    "Redis cannot know that the session was ended",
				lateSaveSparesNew: "the next user has the same id",
			},
		},
		{
			name: "fasthttp/session 2.5.9, go-redis 9.24.1", folder: "go/fasthttp",
			userField: "KV.user_id", advice: "at the log-in: `Regenerate`", command: goProgram,
			breaks:          map[promise]string{allCanBeEnded: noClear, lateSaveAfterView: oldID},
			breaksOverRedis: redisStoresLateSaves(),
		},
		{
			name: "own hashes after Redis' guide, go-redis 9.24.1", folder: "go/hash",
			userField: "user_id", command: goProgram,
			breaks: neitherListNorClear(),
		},
		{
			name: "oauth2-proxy 7.15.6, go-redis 9.24.1", folder: "go/oauth2proxy", command: goProgram,
			breaks: map[promise]string{
				sessionsAreListed: noList, allCanBeEnded: noClear, usersAreKnown: "the proxy encrypts its sessions",
			},
		},
	}
}

// goProgram starts the application that has the name of the folder.
func goProgram(t *testing.T, folder string) (*exec.Cmd, error) {
	t.Helper()
	program, err := goShop()
	if err != nil {
		t.Fatalf("build testdata/go: %v", err)
	}
	return exec.Command(program, "-library", filepath.Base(folder)), nil
}

// goShop builds the one program that has all applications in Go. It is a module of its own. scripts/ci-deps has built
// its packages before, with the same tag: gin's msgpack takes longer to build than all the rest.
var goShop = sync.OnceValues(func() (program string, err error) {
	program = filepath.Join(programs, "shop")
	build := exec.Command("go", "build", "-tags", "nomsgpack", "-ldflags", "-s -w", "-o", program, ".")
	build.Dir, build.Stderr = filepath.Join("testdata", "go"), os.Stderr
	return program, build.Run()
})
