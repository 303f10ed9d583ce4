package redis_test

import (
	"log/slog"
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

func TestMain(m *testing.M) {
	redis.SetClientLogger(slog.New(slog.DiscardHandler))
	testutil.SetParallel(8)
	os.Exit(testutil.VerifyNoLeaks(m))
}
