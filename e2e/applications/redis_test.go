//go:build integration

package applications_test

import (
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

// plainRedis starts a real Redis that admits only the application, by name and key. The key alone also works, because
// ioredis 4, a dependency of koa-redis, does not send the name.
func plainRedis(t *testing.T) []string {
	t.Helper()
	_, err := redistest.Path()
	testutil.RequireExternal(t, err)
	const name, key = "shop", "harbour-4-quartz-linnet"
	server, err := redistest.Start(t.Context(), t.TempDir(), redistest.Options{
		Lines: []string{"user default on >" + key + " ~* &* +@all", "user " + name + " on >" + key + " ~* &* +@all"},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	return slices.Repeat([]string{"redis://" + name + ":" + key + "@" + server.Address()}, 2) // as if it had two nodes
}
