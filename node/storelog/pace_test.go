package storelog_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

func TestPace_LimitsEntriesOfAllServers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const entries, burst = 2000, 16
		store := memory.New(time.Now)
		servers := []*serverRecord{start(t, store, nil), start(t, store, nil)}
		servers[0].submit(t, policy("web"))
		began := time.Now()
		for i := range entries {
			servers[i%2].submit(t, login(named("user", i), "web"))
		}
		if got, want := time.Since(began), entries*time.Millisecond; got < want-2*burst*time.Millisecond || got > want {
			t.Errorf("%d entries took %v of simulated time, want about %v", entries, got, want)
		}
	})
}

func TestReady_WaitsForShortCatchUpAfterStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := memory.New(time.Now)
		running, starting := start(t, store, nil), newServer(t, store, nil)
		running.submit(t, policy("web"))
		for _, step := range []struct {
			entries int
			ready   bool
		}{{600, false}, {600, false}, {100, true}, {600, true}} {
			for i := range step.entries {
				running.submit(t, login(named("user", i), "web"))
			}
			starting.confirm(t)
			if err := starting.Ready(); (err == nil) != step.ready {
				t.Fatalf("%+v: got %v", step, err)
			}
		}
	})
}
