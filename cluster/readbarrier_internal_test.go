package cluster

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func maintenance(index, term uint64, data string) *raft.Log {
	l := command(index, term, data)
	l.Data[0] = kindMaintenance
	return l
}

// Once all entries up to the commit index are scanned, a read waits only for the last non-maintenance entry.
// Maintenance entries are still applied.
func TestReadBarrier_SkipsMaintenance(t *testing.T) {
	t.Parallel()
	s := new(recordingFSM)
	m, _ := testMachine(s)
	want := func(commit, index uint64) {
		t.Helper()
		if got := m.readBarrier.indexReadsMustAwait(commit); got != index {
			t.Errorf("committed up to %d: a read waits for %d, want %d", commit, got, index)
		}
	}
	want(1, 1)
	m.ApplyBatch([]*raft.Log{establishedLog(t, 2, 1, "a"), maintenance(3, 1, "u"), maintenance(4, 1, "v")})
	want(2, 2)
	want(4, 2)
	want(5, 5) // not scanned yet, so assumed visible
	m.ApplyBatch([]*raft.Log{maintenance(5, 1, "w"), command(6, 1, "x"), maintenance(7, 1, "y")})
	want(7, 6)
	want(5, 5) // queried before the rest was committed
	m.ApplyBatch(
		[]*raft.Log{
			{Index: 8, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{})},
			maintenance(9, 1, "z"),
		},
	)
	want(9, 8)
	if got := []string{"a leads in 1, self true", "3/1 u", "4/1 v", "5/1 w", "6/1 x", "7/1 y", "9/1 z"}; !slices.Equal(
		s.calls,
		got,
	) {
		t.Errorf("calls = %q, want %q", s.calls, got)
	}
	m.readBarrier.recordSnapshot(20)
	want(20, 20)
	want(21, 21)
	m.readBarrier.recordSnapshot(10) // Raft repeats an old snapshot
	want(20, 20)
}

// While entries of both kinds are being committed, no reader skips a non-maintenance entry.
func TestReadBarrier_NeverSkipsVisibleEntry(t *testing.T) {
	t.Parallel()
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	const entries = 20_000
	logs, newest := make(
		[]*raft.Log,
		entries,
	), make(
		[]uint64,
		entries+1,
	) // the last entry up to an index that is not maintenance
	for i := range logs {
		index := uint64(i + 1)
		logs[i], newest[index] = maintenance(index, 1, ""), newest[i]
		if random.IntN(4) == 0 {
			logs[i], newest[index] = command(index, 1, ""), index
		}
	}
	var r readBarrier
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, l := range logs {
			r.recordCommittedEntries([]*raft.Log{l})
		}
	}()
	for going := true; going; {
		select {
		case <-done:
			going = false
		default:
		}
		commit := min(r.scanned.Load()+random.Uint64N(2), entries)
		if got := r.indexReadsMustAwait(commit); got < newest[commit] || got > commit {
			t.Fatalf("committed up to %d: a read waits for %d, want %d or more", commit, got, newest[commit])
		}
	}
	if got := r.indexReadsMustAwait(entries); got != newest[entries] {
		t.Errorf("at the end a read waits for %d, want %d", got, newest[entries])
	}
}
