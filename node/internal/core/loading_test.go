package core_test

import (
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

func TestAwaitState_OutlastsOnlyShortLoad(t *testing.T) {
	t.Parallel()
	for takes, want := range map[time.Duration]session.Code{
		1900 * time.Millisecond: "", 2100 * time.Millisecond: session.CodeUnavailable,
	} {
		synctest.Test(t, func(t *testing.T) {
			m := fsm.New(fsm.Options{})
			r, w := io.Pipe()
			var load sync.WaitGroup
			defer load.Wait()
			load.Go(func() { _ = m.Restore(r) }) // it fails, and keeps the empty state
			time.AfterFunc(takes, func() { w.Close() })
			synctest.Wait()
			err := core.New(core.Config{}, m, &electingLog{}).AwaitState(t.Context())
			if session.CodeOf(err) != want {
				t.Errorf("a load of %v: got %v, want %q", takes, err, want)
			}
		})
	}
}
