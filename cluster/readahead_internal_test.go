package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/internal/watermark"
)

func TestReadAheadLimit_HoldsBackOnlyCommittedEntriesFarAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const committed, last = 3 * maxReadAhead, 4 * maxReadAhead
		log := readAheadLimit{
			LogStore: raft.NewInmemStore(), closed: t.Context(), applied: new(watermark.Index),
			commitIndex: func() uint64 { return committed },
		}
		for index := range uint64(last) {
			if err := log.StoreLog(&raft.Log{Index: index + 1}); err != nil {
				t.Fatal(err)
			}
		}
		wantWait := func(index uint64, want time.Duration) {
			t.Helper()
			began := time.Now()
			var entry raft.Log
			if err := log.GetLog(index, &entry); err != nil || entry.Index != index || time.Since(began) != want {
				t.Errorf("entry %d: got %d and %v after %v, want a wait of %v", index, entry.Index, err, time.Since(began), want)
			}
		}
		wantWait(maxReadAhead, 0)
		wantWait(last, 0)
		wantWait(committed, maxReadAheadWait)
		time.AfterFunc(time.Millisecond, func() { log.applied.Store(1) })
		wantWait(maxReadAhead+1, time.Millisecond)
	})
}
