// Package activity is the table of the last day's statistics: logins, failed logins, ended sessions and the number of
// sessions, for each interval of session.ActivityStepLength.
package activity

import (
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/session"
)

const intervalMS = int64(session.ActivityStepLength / time.Millisecond)

// Table holds consecutive intervals, at most session.ActivitySteps. It has at least one while an entry is applied.
type Table struct {
	env          *table.Env
	causes       []string
	sessionCount func() int

	last      int64 // the number of the latest interval: its start divided by intervalMS
	intervals []interval
}

type interval struct {
	logins, failedLogins uint32
	sessions             uint32   // at its end
	ends                 []uint32 // by cause
}

// New returns an empty table. causes has the name of each cause that CountEnd takes; the first is unused. sessionCount
// returns the number of stored sessions.
func New(env *table.Env, causes []string, sessionCount func() int) *Table {
	return &Table{env: env, causes: causes, sessionCount: sessionCount}
}

func (t *Table) current() *interval { return &t.intervals[len(t.intervals)-1] }

// CountLogin counts a new session.
func (t *Table) CountLogin() { t.current().logins++ }

// CountEnd counts an ended session. cause is an index into the causes that New was given.
func (t *Table) CountEnd(cause int) { t.current().ends[cause]++ }

// CountFailedLogin counts a password attempt as failed in advance.
func (t *Table) CountFailedLogin() { t.current().failedLogins++ }

// UncountFailedLogin undoes CountFailedLogin for a correct password, possibly in the next interval.
func (t *Table) UncountFailedLogin() {
	for i := len(t.intervals) - 1; i >= max(0, len(t.intervals)-2); i-- {
		if t.intervals[i].failedLogins > 0 {
			t.intervals[i].failedLogins--
			return
		}
	}
}

// Expire implements table.Expirer. It starts the intervals up to the one that contains the clock.
func (t *Table) Expire() {
	if len(t.intervals) == 0 {
		t.last = t.env.ClockMS / intervalMS
		t.Clear()
	}
	t.advance(t.env.ClockMS)
}

// advance appends intervals without activity up to the one that contains nowMS, and drops those older than a day.
func (t *Table) advance(nowMS int64) {
	number := nowMS / intervalMS
	if number <= t.last {
		return
	}
	sessions := uint32(t.sessionCount())
	t.current().sessions = sessions
	for range min(number-t.last, session.ActivitySteps) {
		t.intervals = append(t.intervals, interval{sessions: sessions, ends: make([]uint32, len(t.causes))})
	}
	t.intervals = slices.Delete(t.intervals, 0, max(0, len(t.intervals)-session.ActivitySteps))
	t.last = number
}

// Clear implements table.Clearer.
func (t *Table) Clear() { t.intervals = []interval{{ends: make([]uint32, len(t.causes))}} }

// Day returns the statistics of the day up to nowMS, or up to the replicated clock if that is later, oldest first.
func (t *Table) Day(nowMS int64) []session.ActivityStep {
	if len(t.intervals) == 0 {
		return nil
	}
	day := *t
	day.intervals = slices.Clone(t.intervals)
	day.current().sessions = uint32(t.sessionCount())
	day.advance(nowMS)

	first := day.last - int64(len(day.intervals)-1)
	out := make([]session.ActivityStep, len(day.intervals))
	for i, in := range day.intervals {
		out[i] = session.ActivityStep{
			Begin:  t.env.WallOffset.Time((first + int64(i)) * intervalMS),
			Logins: int(in.logins), Rejected: int(in.failedLogins), Sessions: int(in.sessions), Ends: map[string]int{},
		}
		for cause, n := range in.ends {
			if cause > 0 && n > 0 {
				out[i].Ends[t.causes[cause]] = int(n)
			}
		}
	}
	return out
}

// Freeze implements table.Table.
func (t *Table) Freeze(h *fsmpb.SnapshotHeader) []table.Section {
	for _, in := range t.intervals {
		h.Activity = append(h.Activity, &fsmpb.ActivityStep{
			Logins: in.logins, Rejected: in.failedLogins, Sessions: in.sessions, Removals: slices.Clone(in.ends),
		})
	}
	return nil
}

// Restore implements table.Table. The last interval is the one that contains the clock.
func (t *Table) Restore(h *fsmpb.SnapshotHeader) (table.Decoders, *session.Error) {
	if err := check.Count("activity", len(h.Activity), session.ActivitySteps); err != nil {
		return nil, err
	}
	t.last = t.env.ClockMS / intervalMS
	for _, m := range h.Activity {
		if len(m.Removals) != len(t.causes) {
			return nil, session.Invalid("activity.removals", "has %d causes instead of %d", len(m.Removals), len(t.causes))
		}
		t.intervals = append(t.intervals, interval{
			logins: m.Logins, failedLogins: m.Rejected, sessions: m.Sessions, ends: m.Removals,
		})
	}
	return nil, nil
}
