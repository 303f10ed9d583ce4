package raftlog

import (
	"fmt"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// fullDiskRetryAfter is the retry delay suggested to clients when the disk is full.
const fullDiskRetryAfter = 10 * time.Second

// checkDiskSpace rejects a command that adds data while the disk is full.
func (l *Log) checkDiskSpace(c *fsmpb.Command) error {
	if !canGrowStoredData(c) {
		return nil
	}
	full := l.cluster.CheckDiskSpace()
	if full == nil {
		return nil
	}
	return &session.Error{
		Code: session.CodeUnavailable, RetryAfter: fullDiskRetryAfter,
		Message: fmt.Sprintf("nothing new can be stored: %v; reads and logouts still work; free some space on that disk",
			full),
	}
}

// canGrowStoredData reports whether a command can grow the data significantly. Accounts and policies are exempt: they
// are few, and operators must be able to change them.
func canGrowStoredData(c *fsmpb.Command) bool {
	switch c.Kind.(type) {
	case *fsmpb.Command_CreateSession, *fsmpb.Command_PatchAttributes, *fsmpb.Command_AlterSession,
		*fsmpb.Command_PatchPreferences, *fsmpb.Command_BeginImport, *fsmpb.Command_ImportUsers,
		*fsmpb.Command_ImportSessions, *fsmpb.Command_ImportRevisions:
		return true
	}
	return false
}
