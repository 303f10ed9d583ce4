package progress_test

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/progress"
)

func TestTracker_ReportsOnlyTasksThatTakeTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, nil))
		var tracker progress.Tracker
		tracker.Begin(logger, "replaying the log", 10)
		if got := tracker.String(); got != "" {
			t.Errorf("before the first step: %q, want nothing", got)
		}
		tracker.Advance(10)
		if log.Len() > 0 || tracker.String() != "" {
			t.Errorf("a quick task logged %q and left %q", &log, tracker.String())
		}

		tracker.Begin(logger, "loading a snapshot", 10)
		r := tracker.Reader(strings.NewReader("0123456789"))
		for range 2 {
			time.Sleep(3 * time.Second)
			if _, err := io.CopyN(io.Discard, r, 2); err != nil {
				t.Fatal(err)
			}
		}
		if got, want := tracker.String(), "it is loading a snapshot (40%)"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		tracker.Advance(6)
		for _, want := range []string{`"loading a snapshot" percent=40`, `"stopped loading a snapshot" percent=100 took=3s`} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log lacks %s:\n%s", want, &log)
			}
		}
	})
}
