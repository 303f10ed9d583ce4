package fsm_test

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// One replica applies the whole log, and defragments all the time. The other loads its snapshot before each entry. Some
// of the states are also restored from a backup.
func TestReplicas_AgreeOnMixedFeatures(t *testing.T) {
	t.Parallel()
	for seed := range seeds() {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			options := fsm.Options{RemovalsPerEntry: 1 + int(seed%4), Events: true, Self: firstNode}
			var l *log
			defragmenting := options
			defragmenting.HeapGapBytes = func() int64 { return l.m.HeapGapThresholdBytes() + 1 } // more would stop snapshots
			l = newLog(t, defragmenting)
			x, replica := newMixer(l, seed), fsm.New(options)
			mostSessions := 0
			for range 300 {
				l.clock += x.Int64N(pick(x.history, []int64{1, 100, 1000, 1000, 10_000, 200_000}))
				l.origin = pick(x.history, historyNodes)
				commands := x.entry()
				snapshot := applyToBoth(l, replica, commands)
				options.HashSeed = x.Uint64()
				replica = fsm.New(options)
				if err := replica.Restore(bytes.NewReader(snapshot)); err != nil {
					t.Fatalf("entry %d: %v\n%v", l.index, err, commands)
				}
				if got, want := l.m.Counters(), replica.Counters(); got != want {
					t.Fatalf("entry %d: the counters are\n%sand after a restore\n%s%v", l.index, got, want, commands)
				}
				if x.chance(10) {
					importWithEarlierClock(t, l, 5000).reinstall()
				}
				mostSessions = max(mostSessions, l.m.Stats().Sessions)
			}
			if mostSessions < 5 {
				t.Errorf("the history had at most %d sessions at once, so most of its commands were rejected", mostSessions)
			}
		})
	}
}

// applyToBoth applies an entry to l's machine and a replica, which must agree. It returns their snapshot.
func applyToBoth(l *log, replica *fsm.Machine, commands []*fsmpb.Command) []byte {
	l.t.Helper()
	want := l.apply(commands...)
	got, err := replica.Apply(l.index, term, l.entries[len(l.entries)-1])
	if err != nil {
		l.t.Fatal(err)
	}
	for i, r := range want.Batches[0].Results {
		if other := got.Batches[0].Results[i]; !proto.Equal(other, r) {
			l.t.Fatalf("entry %d: the results differ\n%v\n%v\n%v", l.index, commands[i], r, other)
		}
	}
	if !reflect.DeepEqual(got.Events, want.Events) {
		l.t.Fatalf("entry %d: the events differ\n%+v\n%+v", l.index, want.Events, got.Events)
	}
	snapshot := snapshotOf(l.t, l.m)
	if !bytes.Equal(snapshotOf(l.t, replica), snapshot) {
		l.t.Fatalf("entry %d: the states differ\n%v", l.index, commands)
	}
	return snapshot
}
