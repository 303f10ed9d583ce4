package raftlog_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/raftlog"
)

// The hook waits for the audit output, and apply cancels a snapshot that is not being read.
func TestSnapshot_IsWrittenBeforeItsHookBlocks(t *testing.T) {
	t.Parallel()
	var written bytes.Buffer
	errAtHook := errors.New("the hook was not called")
	snapshot, err := raftlog.SnapshotOf(fsm.New(fsm.Options{}), raftlog.Hooks{
		Snapshot: func(uint64) { errAtHook = fsm.CopySnapshot(io.Discard, &written) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Release()
	if _, err := snapshot.WriteTo(&written); err != nil {
		t.Fatal(err)
	}
	if errAtHook != nil {
		t.Errorf("got %v, want a complete snapshot", errAtHook)
	}
}
