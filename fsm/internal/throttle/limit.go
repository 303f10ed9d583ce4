package throttle

import (
	"cmp"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Limit is the burst size of a counter. Attempts are replenished evenly over Window. The zero value means no limit.
type Limit struct {
	Attempts int
	Window   time.Duration
}

// Proto converts the limit for a command. It returns nil for no limit.
func (l Limit) Proto() *fsmpb.AttemptLimit {
	if l.Attempts == 0 {
		return nil
	}
	return &fsmpb.AttemptLimit{Attempts: uint32(l.Attempts), WindowMs: l.Window.Milliseconds()}
}

// bucket is a Limit as a leaky bucket, which holds windowMS and gains shareMS with each attempt. The zero value means
// no limit.
type bucket struct{ shareMS, windowMS int64 }

// parseLimit validates and converts a limit; nil means no limit.
func parseLimit(field string, l *fsmpb.AttemptLimit) (bucket, *session.Error) {
	if l == nil {
		return bucket{}, nil
	}
	err := cmp.Or(
		check.Range("attempts", l.Attempts, 1, contract.MaxAttempts),
		check.Range("window_ms", l.WindowMs, int64(l.Attempts), contract.MaxAttemptWindow.Milliseconds()),
	)
	if err != nil {
		return bucket{}, check.Within(field, err)
	}
	return bucket{shareMS: l.WindowMs / int64(l.Attempts), windowMS: l.WindowMs}, nil
}

// bucket converts a limit for a read. An invalid limit counts as none, because apply rejects the attempt anyway.
func (l Limit) bucket() bucket {
	b, _ := parseLimit("limit", l.Proto())
	return b
}

func (b bucket) isLimited() bool { return b.shareMS != 0 }

// forSubnet returns the limit for a whole subnet, which applies in addition to b.
func (b bucket) forSubnet() bucket {
	return bucket{shareMS: subnetShareMS(b.shareMS), windowMS: b.windowMS}
}

// subnetShareMS returns what an attempt adds to its subnet's counter, or 0 if it is not counted.
func subnetShareMS(shareMS int64) int64 {
	if shareMS == 0 {
		return 0
	}
	return max(1, shareMS/contract.SubnetAttemptsFactor)
}
