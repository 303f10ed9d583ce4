package fsm_test

import (
	"crypto/sha256"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// shortCommand is a command of few bytes whose cost depends on the state, and which a caller can repeat without end.
type shortCommand struct {
	name    string
	minWork time.Duration // below what BenchmarkShortCommands measures
	prepare func(testing.TB) (l *log, nth func(n int) *fsmpb.Command)
}

func shortCommands() []shortCommand {
	return []shortCommand{
		{"attributes", 10 * time.Microsecond, patchesOfFullBlob(func(changes []*fsmpb.AttributeChange) *fsmpb.Command {
			return patch(&fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(1)), Caller: system(), Changes: changes})
		})},
		{"preferences", 10 * time.Microsecond, patchesOfFullBlob(func(changes []*fsmpb.AttributeChange) *fsmpb.Command {
			return patchPreferences(&fsmpb.PatchPreferences{KeyHash: bytesOf(keyOf(1)), Changes: changes})
		})},
		{"timestamps", 20 * time.Microsecond, timestampsOfLargeSession},
		{"unlock", 100 * time.Microsecond, unlocksBesideManyCounters},
		{"shared-tokens", 100 * time.Microsecond, loginsSharingTokens},
	}
}

func patchesOfFullBlob(
	command func([]*fsmpb.AttributeChange) *fsmpb.Command,
) func(testing.TB) (*log, func(int) *fsmpb.Command) {
	return func(t testing.TB) (*log, func(int) *fsmpb.Command) {
		l := newLog(t, replayOptions())
		l.must(create(trustedLogin(1, "ann")))
		var changes []*fsmpb.AttributeChange
		for i := range session.MaxAttributes {
			value := strings.Repeat("1", 15_000/session.MaxAttributes)
			changes = append(changes, &fsmpb.AttributeChange{Name: fmt.Sprint(i), Value: []byte(value)})
		}
		l.must(command(changes))
		return l, func(n int) *fsmpb.Command {
			return command([]*fsmpb.AttributeChange{{Name: "0", Value: fmt.Append(nil, n)}})
		}
	}
}

// replayOptions builds no results, as after a restart.
func replayOptions() fsm.Options {
	return fsm.Options{Awaited: func(uint64, string, uint64) bool { return false }}
}

func timestampsOfLargeSession(t testing.TB) (*log, func(int) *fsmpb.Command) {
	var cart []byte
	for len(cart) < 8<<10 {
		cart = fmt.Appendf(cart, `{"item":"%.8x"},`, sha256.Sum256(cart))
	}
	timestamp := func(n int) string { return fmt.Sprintf("%09d", n) }
	a := newShop(t, fsm.Options{})
	save := setText(1, timestamp(0)+string(cart), "shop/ann")
	a.done(save)
	renewal := a.dryRun(save).Touches[0]
	return a.log, func(n int) *fsmpb.Command {
		touch := renewal.Proto()
		touch.Timestamps = timestampUpdate(timestamp(n+1)+string(cart), 0, timestamp(n))
		return touchBatch(touch)
	}
}

func unlocksBesideManyCounters(t testing.TB) (*log, func(int) *fsmpb.Command) {
	l := newLog(t, fsm.Options{})
	for i := range 5000 {
		l.must(try(fmt.Sprintf("10.%d.%d.1", i/250, i%250), uint32(i)))
	}
	unlock := &fsmpb.ResetAttempts{User: "ann", UserHash: 1, Caller: system()}
	command := &fsmpb.Command{Kind: &fsmpb.Command_ResetAttempts{ResetAttempts: unlock}}
	return l, func(int) *fsmpb.Command { return command }
}

func loginsSharingTokens(t testing.TB) (*log, func(int) *fsmpb.Command) {
	const sessions = 100
	l := newLog(t, fsm.Options{})
	for n := range sessions {
		l.must(loginSharingTokens(n))
	}
	return l, func(n int) *fsmpb.Command { return loginSharingTokens(sessions + n) }
}

// The logs count that work towards the next snapshot. A restart could otherwise replay a million such commands.
func TestApply_ReportsWorkOfShortCommands(t *testing.T) {
	t.Parallel()
	for _, c := range shortCommands() {
		l, nth := c.prepare(t)
		if got := l.apply(nth(0)).Work.Duration(); got < c.minWork {
			t.Errorf("%s: got %v of work, want at least %v", c.name, got, c.minWork)
		}
	}
}

func TestApply_ReportsNoWorkOfOrdinaryCommands(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	applied := l.apply(create(trustedLogin(1, "ann")), touch(1), touchBatch(touchAt(1, start)), revokeKey(1))
	if applied.Work != 0 {
		t.Errorf("got %d units of work, want 0", applied.Work)
	}
}

// BenchmarkShortCommands compares the processor time of a command with the work that Apply reports for it.
func BenchmarkShortCommands(b *testing.B) {
	for _, c := range shortCommands() {
		b.Run(c.name, func(b *testing.B) {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			l, nth := c.prepare(b)
			var spent, reported time.Duration
			commands, n := make([]*fsmpb.Command, 100), 0
			for b.Loop() {
				for i := range commands {
					commands[i] = nth(n)
					n++
				}
				began := threadTime()
				reported += l.apply(commands...).Work.Duration()
				spent += threadTime() - began
			}
			b.ReportMetric(float64(spent)/float64(n), "cpu-ns/command")
			b.ReportMetric(float64(reported)/float64(n), "reported-ns/command")
		})
	}
}
