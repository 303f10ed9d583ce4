package redis

import (
	"context"
	"fmt"
	"log/slog"

	goredis "github.com/redis/go-redis/v9"
)

// SetClientLogger sends the process-wide go-redis log to l at level debug; each Store logs what operators need itself.
// Call it before the first Open.
func SetClientLogger(l *slog.Logger) { goredis.SetLogger(clientLogger{l}) }

type clientLogger struct{ to *slog.Logger }

// Printf implements the go-redis logger.
func (c clientLogger) Printf(ctx context.Context, format string, v ...any) {
	if c.to.Enabled(ctx, slog.LevelDebug) {
		c.to.DebugContext(ctx, "Redis client: "+fmt.Sprintf(format, v...))
	}
}
