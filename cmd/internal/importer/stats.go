package importer

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	goredis "github.com/redis/go-redis/v9"
)

// targetStats are the application's counts in the whole cluster.
type targetStats struct {
	sessions    int
	evictedKeys int // since the application was created
}

// readTargetStats returns counts that include all writes so far.
func (r *importRun) readTargetStats(ctx context.Context) (targetStats, error) {
	var info *goredis.InfoCmd
	err := withRetries(ctx, func() error {
		conn := r.to.Conn() // so that both commands reach the same node
		defer conn.Close()
		if err := conn.DBSize(ctx).Err(); err != nil { // unlike INFO, it waits until the node has applied the writes
			return err
		}
		info = goredis.NewInfoCmd(ctx, "info", "stats")
		return conn.Process(ctx, info)
	})
	if err != nil {
		return targetStats{}, fmt.Errorf("read the application's statistics from Hydrastore: %w", err)
	}
	sessions, sessionsErr := strconv.Atoi(info.Item("Stats", "hydrastore_sessions"))
	evictedKeys, evictedErr := strconv.Atoi(info.Item("Stats", "evicted_keys"))
	if cmp.Or(sessionsErr, evictedErr) != nil {
		return targetStats{}, fmt.Errorf("the server at %s is not Hydrastore; check the target's URL", r.options.To.Address)
	}
	return targetStats{sessions: sessions, evictedKeys: evictedKeys}, nil
}
