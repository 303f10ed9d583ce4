package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// importWithEarlierClock imports a state into a cluster whose replicated clock is behind by that much.
func importWithEarlierClock(t *testing.T, from *log, behindMS int64) *log {
	t.Helper()
	into := newLog(t, fsm.Options{})
	into.clock = from.clock
	c := importFrom(into, from.m, backup.Options{Origin: "source", WallOffset: fsm.WallOffset(behindMS)})
	into.must(c.FinishImportCommand())
	return into
}

func directoryLoginWithRecheck(n int, recheckMS int64) *fsmpb.Command {
	c := directoryLoginAtSite(n)
	c.GetCreateSession().External.Claims.RecheckMs = recheckMS
	return c
}

func TestImport_KeepsSiteKeySuspendedUnderEarlierClock(t *testing.T) {
	t.Parallel()
	from := newLog(t, fsm.Options{})
	from.must(directoryLoginWithRecheck(1, start+1000))
	from.must(createSiteKey(1, 2))
	from.clock += 2000
	from.must(&fsmpb.Command{Kind: &fsmpb.Command_RecheckUser{RecheckUser: &fsmpb.RecheckUser{
		User: "ada", Outcome: fsmpb.RecheckUser_OUTCOME_REFUSED, StartedMs: from.clock, NextMs: from.clock + 1000,
	}}})
	into := importWithEarlierClock(t, from, 5000)
	if key, found := into.m.SessionByID(idOf(2)); !found || key.GroupsExpiryMS == 0 || key.GroupsExpiryMS > into.clock {
		t.Errorf("got %+v, want a suspended key", key)
	}
}

func TestImport_ShiftsRechecks(t *testing.T) {
	t.Parallel()
	from := newLog(t, fsm.Options{})
	from.must(directoryLoginWithRecheck(1, start+60_000))
	into := importWithEarlierClock(t, from, 5000)
	if got := exportOf(t, into.m).sessions[0].Claims.RecheckMs; got != start+55_000 {
		t.Errorf("the recheck is due after %d ms, want 55000", got-start)
	}
}
