package raftlog

import (
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// fullDiskRetryAfter is the retry delay suggested to clients when the disk is full.
const fullDiskRetryAfter = 10 * time.Second

// checkDiskSpace rejects a command that adds data while the disk is full.
func (l *Log) checkDiskSpace(c *fsmpb.Command) error {
	full := l.cluster.CheckDiskSpace()
	if full == nil || !batching.CanGrowStoredData(c, l.machine) {
		return nil
	}
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: fullDiskRetryAfter, Err: contract.ErrNoSpace,
		Message: fmt.Sprintf("nothing new can be stored: %v; reads and deletions still work; free some space on that disk",
			full),
	}
}
