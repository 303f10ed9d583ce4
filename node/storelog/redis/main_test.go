package redis_test

import (
	"log/slog"
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/leaktest"
	"github.com/hydrastore/hydrastore/internal/testparallel"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

func TestMain(m *testing.M) {
	redis.LogTo(slog.New(slog.DiscardHandler))
	testparallel.Run(8)
	os.Exit(leaktest.Verify(m))
}
