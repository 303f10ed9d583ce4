package loglimit_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/loglimit"
)

// limitedLog is a rate-limited log buffer.
type limitedLog struct {
	limit loglimit.Limiter
	text  bytes.Buffer
}

func (b *limitedLog) write(kind string) {
	b.limit.Log(slog.New(slog.NewTextHandler(&b.text, nil)), slog.LevelWarn, kind, "line of "+kind)
}

func (b *limitedLog) lines() int { return strings.Count(b.text.String(), "\n") }

func TestLimit_OneLinePerKindPerInterval(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var b limitedLog
		for range 3 {
			b.write("a")
		}
		b.write("b")
		if b.lines() != 2 || strings.Contains(b.text.String(), "left_out") {
			t.Errorf("want one line of each kind, got\n%s", &b.text)
		}
		time.Sleep(loglimit.Interval)
		b.text.Reset()
		b.write("a")
		if !strings.Contains(b.text.String(), "lines_left_out=2") {
			t.Errorf("want a line that counts 2 others, got\n%s", &b.text)
		}
	})
}

func TestLimit_ExcessKindsShareOneBucket(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var b limitedLog
		for i := range 10_000 {
			b.write(fmt.Sprint(i))
		}
		if b.lines() > 100 {
			t.Errorf("%d lines were written at once, want at most 100", b.lines())
		}
		time.Sleep(loglimit.Interval)
		b.text.Reset()
		b.write("new")
		if b.lines() != 1 {
			t.Error("a new kind is not written after the pause")
		}
	})
}
