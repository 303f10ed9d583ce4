package loglimit_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/loglimit"
)

func TestSampler_PassesOneLineOfEachKindWhileCheckFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		cause := errors.New("full")
		sampler := loglimit.NewSampler(slog.NewTextHandler(&text, nil), func() error { return cause })
		log := slog.New(sampler)
		wantLines := func(when string, want int) {
			t.Helper()
			if got := strings.Count(text.String(), "\n"); got != want {
				t.Fatalf("%s: got %d lines, want %d:\n%s", when, got, want, &text)
			}
		}
		for n := range 50 {
			log.With("session", n).Info("request")
			log.Error("request")
			log.WithGroup("key").Info("reuse", "session", n)
		}
		wantLines("after three kinds", 3)

		time.Sleep(loglimit.Interval)
		log.With("session", 50).Info("request")
		if want := "msg=request session=50 sampled_because=full sampled_out=49\n"; !strings.HasSuffix(text.String(), want) {
			t.Errorf("got\n%s\nwant the suffix %q", &text, want)
		}

		cause = nil
		log.Info("request")
		log.Info("request")
		wantLines("after the check succeeds", 6)
		if got := sampler.Omitted(); got != 3*49 {
			t.Errorf("counted %d omitted lines, want %d", got, 3*49)
		}
	})
}

func TestSampler_BoundsDistinctMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var text strings.Builder
		log := slog.New(loglimit.NewSampler(slog.NewTextHandler(&text, nil), func() error { return errors.New("full") }))
		for n := range 1000 {
			log.Warn(fmt.Sprint("message ", n))
		}
		if got := strings.Count(text.String(), "\n"); got != 65 {
			t.Errorf("got %d lines, want 65", got)
		}
	})
}
