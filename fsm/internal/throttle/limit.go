package throttle

import (
	"cmp"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// bucket is an AttemptLimit as a leaky bucket, which holds windowMS and gains shareMS with each attempt. The zero value
// means no limit.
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
