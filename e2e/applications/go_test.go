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
		oldID   = "the next login may reuse the old id, so it cannot be distinguished from a stale write"
	)
	return []client{
		{
			name: "fiber 3.7.0, gofiber/storage/redis 3.4.3, go-redis 9.24.1", dir: "go/fiber",
			userField: "user_id", advice: "at login: `Regenerate`", command: goProgram,
			breaks: map[property]string{
				viewsCreateNoSession: "the middleware stores a session for every anonymous request",
			},
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "scs 2.9.0, redisstore, redigo 1.9.3", dir: "go/scs",
			userField: "user_id", advice: "at login: `RenewToken`", command: goProgram,
			breaks:          map[property]string{allCanBeCleared: noClear},
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "scs 2.9.0, goredisstore, go-redis 9.24.1", dir: "go/scs",
			userField: "user_id", advice: "at login: `RenewToken`", variant: "goredis",
			command:         func(t *testing.T, appDir string) (*exec.Cmd, error) { return goProgram(t, appDir+"-goredis") },
			breaks:          map[property]string{allCanBeCleared: noClear},
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "gorilla/sessions 1.4.0, boj/redistore 1.4.2, redigo 1.9.3", dir: "go/gorilla",
			userField: "user_id", advice: "at login: `session.ID = \"\"`", command: goProgram,
			breaks: map[property]string{
				staleWriteAfterView: oldID, sessionsAreListed: noList, allCanBeCleared: noClear,
			},
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "gin 1.13.0, gin-contrib/sessions 1.1.6, redigo 1.9.3", dir: "go/gin",
			userField: "user_id", command: goProgram,
			breaks: map[property]string{
				loginRenewsID:       "the library cannot give a session a new id",
				staleWriteAfterView: oldID, sessionsAreListed: noList, allCanBeCleared: noClear,
			},
			breaksOverRedis: map[property]string{
				staleWriteIsDropped:       "Redis cannot know that the session was ended",
				staleWriteSparesNextLogin: "the next user has the same id",
			},
		},
		{
			name: "fasthttp/session 2.5.9, go-redis 9.24.1", dir: "go/fasthttp",
			userField: "KV.user_id", advice: "at login: `Regenerate`", command: goProgram,
			breaks:          map[property]string{allCanBeCleared: noClear, staleWriteAfterView: oldID},
			breaksOverRedis: redisAcceptsStaleWrites(),
		},
		{
			name: "own hashes after Redis' guide, go-redis 9.24.1", dir: "go/hash",
			userField: "user_id", command: goProgram,
			breaks: neitherListNorClear(),
		},
		{
			name: "oauth2-proxy 7.15.6, go-redis 9.24.1", dir: "go/oauth2proxy", command: goProgram,
			breaks: map[property]string{
				sessionsAreListed: noList, allCanBeCleared: noClear, usersAreKnown: "the proxy encrypts its sessions",
			},
		},
	}
}

// goProgram starts the application named after the directory.
func goProgram(t *testing.T, appDir string) (*exec.Cmd, error) {
	t.Helper()
	program, err := goShop()
	if err != nil {
		t.Fatalf("build testdata/go: %v", err)
	}
	return exec.Command(program, "-library", filepath.Base(appDir)), nil
}

// goShop builds the single program with all Go applications, which is a separate module. scripts/ci-deps prebuilds its
// packages with the same tag, because gin's msgpack takes longer to build than all the rest.
var goShop = sync.OnceValues(func() (program string, err error) {
	program = filepath.Join(binDir, "shop")
	build := exec.Command("go", "build", "-tags", "nomsgpack", "-ldflags", "-s -w", "-o", program, ".")
	build.Dir, build.Stderr = filepath.Join("testdata", "go"), os.Stderr
	return program, build.Run()
})
