package storelog

import (
	"context"
	"time"

	"golang.org/x/time/rate"
)

const (
	// maxEntriesPerSecond limits all servers together. A server reads about 13 entries in a round trip to the store (see
	// entriesPerRead and the head's list of ids), so it has a margin of two at a round trip of 6 ms.
	maxEntriesPerSecond = 1000
	// entryBurst entries pass without a pause. It also bounds one pause, to as many intervals.
	entryBurst = 16
)

// entryPacer keeps the log from growing faster than a server that is further from the store can read it. It does not
// limit the commands, because a pause makes the next batch larger. It is not safe for concurrent use.
type entryPacer struct {
	limiter *rate.Limiter
	counted uint64 // the number of the newest entry that the limiter has counted
}

func newEntryPacer() *entryPacer {
	return &entryPacer{limiter: rate.NewLimiter(maxEntriesPerSecond, entryBurst)}
}

// wait precedes an append. It counts the entries of all servers up to newest, and pauses if they came too fast.
func (p *entryPacer) wait(ctx context.Context, newest uint64) {
	added := min(newest-min(newest, p.counted), entryBurst) // the log is shorter after a loss
	p.counted = newest
	if pause := p.limiter.ReserveN(time.Now(), int(added)).Delay(); pause > 0 {
		sleep(ctx, pause)
	}
}
