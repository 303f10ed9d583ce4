package fsm_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// newOverrunShop returns an application with 60 keys of 4 MB beside the given number of small ones. A healthy node
// writes its snapshot in 2.4 s, and may retain 16 MiB meanwhile.
func newOverrunShop(t *testing.T, smallKeys int) *shop {
	t.Helper()
	a := newShop(t, fsm.Options{Now: time.Now, After: time.After})
	a.fill(plainKeys(heldBytes), smallKeys)
	a.doAll("setrange 0 3999999 x")
	for n := 1; n < 60; n++ {
		a.doAll(fmt.Sprint("copy 0 ", n))
	}
	a.must(reportMemory(256<<20, ""))
	return a
}

// healthyDisk writes 100 MB a second. It needs a synctest bubble.
type healthyDisk struct{}

func (healthyDisk) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)) * 10 * time.Nanosecond)
	return len(p), nil
}

// overwriteDuringSnapshot changes half of the large keys. It returns the simulated time that this has taken, and the
// error of the paced snapshot.
func (a *shop) overwriteDuringSnapshot() (time.Duration, error) {
	s, written := a.m.PacedSnapshot(), make(chan error, 1)
	go func() {
		defer s.Release()
		_, err := s.WriteTo(healthyDisk{})
		written <- err
	}()
	synctest.Wait()
	began := time.Now()
	for n := range 30 {
		a.doAll(fmt.Sprintf("setrange %d 0 %d", n, a.index))
	}
	waited := time.Since(began)
	return waited, <-written
}

// hungSnapshotTime is for how long beginHungSnapshot makes no progress.
const hungSnapshotTime = time.Minute

// beginHungSnapshot begins a paced snapshot that is released after hungSnapshotTime. It needs a synctest bubble.
func beginHungSnapshot(t *testing.T, a *shop) {
	s, file := a.m.PacedSnapshot(), &gatedWriter{gate: make(chan struct{})}
	time.AfterFunc(hungSnapshotTime, func() {
		s.Release()
		close(file.gate)
	})
	t.Cleanup(func() { <-file.gate })
	go func() { _, _ = s.WriteTo(file) }() // it fails once it is released
	synctest.Wait()
}

func TestPacedSnapshot_OverrunDelaysBrieflyAndNamesItsCauseUntilRetryEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newOverrunShop(t, 0)
		waited, err := a.overwriteDuringSnapshot()
		if waited > time.Second || session.CodeOf(err) != session.CodeOverloaded {
			t.Errorf("the entries waited for %v, and the snapshot gave %v; want up to a second and overloaded", waited, err)
		}
		retry := a.m.PacedSnapshot()
		if got := a.m.OverrunningApplication(); got != "shop" {
			t.Errorf("during the retry: got %q, want shop", got)
		}
		retry.Release()
		if got := a.m.OverrunningApplication(); got != "" {
			t.Errorf("after the retry: got %q, want none", got)
		}
	})
}

// A node that applies nothing can still append entries, and would keep the application paused at all others.
func TestPacedSnapshot_HungRetryDoesNotProlongPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newOverrunShop(t, 0)
		if _, err := a.overwriteDuringSnapshot(); err == nil {
			t.Fatal("the snapshot was not canceled")
		}
		beginHungSnapshot(t, a)
		for _, want := range []string{"shop", ""} {
			time.Sleep(10 * time.Second)
			if got := a.m.OverrunningApplication(); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

func TestPacedSnapshot_IsAwaitedAfterThreeOverruns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newOverrunShop(t, 0)
		for attempt, wantAwaited := range []bool{false, false, false, true, false} {
			waited, err := a.overwriteDuringSnapshot()
			if (err == nil) != wantAwaited || (waited > 2*time.Second) != wantAwaited {
				t.Errorf("attempt %d: the entries waited for %v, and the snapshot gave %v", attempt+1, waited, err)
			}
		}
	})
}

func TestPacedSnapshot_HungDiskPausesNoOrdinaryWriter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newOverrunShop(t, heldRecords)
		beginHungSnapshot(t, a)
		began := time.Now()
		a.fill(plainKeys(heldBytes), heldRecords)
		if waited, got := time.Since(began), a.m.OverrunningApplication(); waited != hungSnapshotTime || got != "" {
			t.Errorf("the entries waited for %v, and the cause is %q; want a minute and none", waited, got)
		}
	})
}

func pauseApplication(name string) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_PauseApplication{
		PauseApplication: &fsmpb.PauseApplication{Application: name},
	}}
}

func TestPauseApplication_EndsWithoutFurtherEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newShop(t, fsm.Options{Now: time.Now})
		a.must(pauseApplication("shop"))
		time.Sleep(fsm.PauseDuration - time.Millisecond)
		if !a.m.IsPaused("shop") || a.m.IsPaused("blog") {
			t.Errorf("paused: shop %v, blog %v; want only shop", a.m.IsPaused("shop"), a.m.IsPaused("blog"))
		}
		time.Sleep(time.Millisecond)
		if a.m.IsPaused("shop") {
			t.Error("the pause has not ended")
		}
	})
}

// A deletion takes no memory. If it made entries wait, any small writer would be the main consumer.
func TestPacedSnapshot_DeletionOnFragmentedNodePausesNoOtherApplication(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const gapBytes = 830 << 20 // they take all unused memory
		a := newShop(t, fsm.Options{Now: time.Now, After: time.After, HeapGapBytes: func() int64 { return gapBytes }})
		a.must(putApplication(application("blog", 1)))
		a.must(reportMemory(1<<30, ""))
		a.growByShortCommands(30)
		beginHungSnapshot(t, a)
		began := time.Now()
		for n := range 10 {
			a.key = 1
			a.doAll(fmt.Sprintf("set small%d 1", n))
			a.key = 0
			a.doAll(fmt.Sprint("del grown", n))
		}
		if waited, got := time.Since(began), a.m.OverrunningApplication(); waited != 0 || got != "" {
			t.Errorf("the entries waited for %v, and the cause is %q; want no wait and none", waited, got)
		}
	})
}
