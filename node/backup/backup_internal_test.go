package backup

import (
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hydrastore/hydrastore/fsm"
)

// largeSnapshot is a snapshot with more data than any buffer holds.
type largeSnapshot struct {
	fsm.Snapshot

	reading atomic.Bool
}

func (s *largeSnapshot) WriteTo(w io.Writer) (int64, error) {
	s.reading.Store(true)
	defer s.reading.Store(false)
	return io.CopyN(w, rand.Reader, 64<<20)
}

// A snapshot keeps its memory while a goroutine reads it, so a client that stops reading must not hold that goroutine.
func TestWriteBackup_CanceledSnapshotIsFreedWhileClientBlocks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		state := &largeSnapshot{Snapshot: fsm.New(fsm.Options{}).Snapshot()}
		b := &backupSnapshot{cluster: "c1", state: state, logger: slog.New(slog.DiscardHandler)}
		client, response := io.Pipe()
		go func() { response.CloseWithError(b.WriteBackup(response)) }()
		if _, err := io.CopyN(io.Discard, client, 64<<10); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if !state.reading.Load() {
			t.Fatal("the snapshot is not being read while the client blocks")
		}
		state.Release()
		synctest.Wait()
		if state.reading.Load() {
			t.Error("the snapshot is still being read after it has ended")
		}
		if _, err := io.Copy(io.Discard, client); !errors.Is(err, state.Err()) {
			t.Errorf("the backup ended with %v, want %v", err, state.Err())
		}
	})
}
