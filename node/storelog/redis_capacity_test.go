//go:build integration

package storelog_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

func TestCapacity_LogFitsIntoSmallRedis(t *testing.T) {
	t.Parallel()
	server := startRedis(t, redistest.Options{WithUser: true, Lines: []string{"maxmemory 12mb"}})
	writeThroughSmallStore(t,
		openRedis(t, redis.Config{Address: server.Address(), User: redistest.User, Password: redistest.Password}))
}
