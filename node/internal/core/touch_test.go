package core_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/internal/core"
)

func TestTouchModeOf(t *testing.T) {
	t.Parallel()
	used := fsm.SessionRecord{LastUseMS: 1000, LastActivityMS: 1000, IdleMS: 3200, WindowMS: 100}
	written := fsm.SessionRecord{LastUseMS: 1000, LastActivityMS: 1000, IdleMS: 3200}
	tickled := fsm.SessionRecord{LastUseMS: 5000, LastActivityMS: 1000, IdleMS: 3200, InactivityMS: 9000, WindowMS: 100}
	quiet := tickled
	quiet.IdleMS = 0
	deaf := tickled
	deaf.NoTickle = true
	off := tickled
	off.InactivityMS = 0
	long := fsm.SessionRecord{LastUseMS: 1000, LastActivityMS: 1000, IdleMS: 60_000, WindowMS: 100}
	exact := long
	exact.WindowMS = 0
	brief := long
	brief.IdleMS = 12_000
	wide := long
	wide.WindowMS = 50_000
	inactive := fsm.SessionRecord{
		LastUseMS: 40_000, LastActivityMS: 1000, IdleMS: 60_000, InactivityMS: 90_000, WindowMS: 100,
	}
	still := fsm.SessionRecord{LastUseMS: 1000, LastActivityMS: 1000}
	permanent := fsm.SessionRecord{
		LastUseMS: 1000, LastActivityMS: 1000, WindowMS: 90_000, Permanent: true, NoTickle: true,
	}
	for _, c := range []struct {
		name   string
		r      fsm.SessionRecord
		now    int64
		tickle bool
		want   any
	}{
		{"just used", used, 1000, false, core.TouchNone},
		{"at half the window", used, 1050, false, core.TouchNone},
		{"past half the window", used, 1051, false, core.TouchAsync},
		{"at the window's end", used, 1100, false, core.TouchAsync},
		{"past the window", used, 1101, false, core.TouchSync},
		{"more than half of the timeout remains", long, 30_999, false, core.TouchAsync},
		{"half of the timeout remains", long, 31_000, false, core.TouchSync},
		{"more than ten seconds remain", brief, 2999, false, core.TouchAsync},
		{"ten seconds remain", brief, 3000, false, core.TouchSync},
		{"a window beyond half of the timeout", wide, 51_000, false, core.TouchAsync},
		{"no window, however much remains", exact, 1001, false, core.TouchSync},
		{"more than half of the inactivity timeout remains", inactive, 45_999, false, core.TouchAsync},
		{"half of the inactivity timeout remains", inactive, 46_000, false, core.TouchSync},
		{"a tickle does not depend on the inactivity timeout", inactive, 46_000, true, core.TouchAsync},
		{"leader time behind the recorded use", used, 900, false, core.TouchNone},
		{"no leader time", used, 0, false, core.TouchSync},
		{"no window: every use is written", written, 1000, false, core.TouchSync},
		{"no timer moves with use: nothing within a minute", still, 61_000, false, core.TouchNone},
		{"no timer moves with use: the last use is noted", still, 61_001, false, core.TouchAsync},
		{"permanent: within the window", permanent, 91_000, false, core.TouchNone},
		{"permanent: past the window", permanent, 91_001, false, core.TouchAsync},
		{"permanent: a tickle is a use", permanent, 91_001, true, core.TouchAsync},
		{"an activity after tickles", tickled, 5000, false, core.TouchSync},
		{"a tickle after tickles", tickled, 5050, true, core.TouchNone},
		{"a late tickle", tickled, 5101, true, core.TouchSync},
		{"a tickle moves no idle timeout that is not there", quiet, 60_000, true, core.TouchNone},
		{"an activity, idle timeout or not", quiet, 5000, false, core.TouchSync},
		{"no tickle: nothing moves", deaf, 9000, true, core.TouchNone},
		{"no tickle: an activity does", deaf, 5000, false, core.TouchSync},
		{"inactivity timeout turned off: the activity is kept for later", off, 5000, false, core.TouchSync},
	} {
		if got := core.RequiredTouchMode(c.r, c.now, c.tickle); any(got) != c.want {
			t.Errorf("%s: decideTouch = %v, want %v", c.name, got, c.want)
		}
	}
}
