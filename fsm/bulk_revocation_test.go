package fsm_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// Revoking a user's sessions takes constant time. Their removal follows in steps.
func TestRevokeUser_RemovesInSteps(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{RemovalsPerEntry: 10})
	for i := range 95 {
		l.must(create(trustedLogin(i, []string{"ann", "bob"}[i%2])))
	}
	if n := l.must(revokeUser(&fsmpb.RevokeUserSessions{User: "ann", ExceptId: bytesOf(idOf(0)),
		Caller: system()})).GetCount(); n != 47 {
		t.Fatalf("%d ended", n)
	}
	if st := l.m.Stats(); st.Sessions != 95 || st.PendingPurges != 1 {
		t.Fatalf("after the command: %+v", st)
	}
	for i := range 95 {
		l.wantLive(i, i%2 == 1 || i == 0)
	}
	removed := 0
	for range 5 {
		if at, ok := l.m.NextDeadlineMS(); !ok || at != l.clock {
			t.Fatalf("nothing seems to wait: %d %v", at, ok)
		}
		ended := l.apply().Ended
		removed += len(ended)
		if len(ended) > 10 || ended[0].Cause != fsm.CauseUser || ended[0].User != "ann" {
			t.Fatalf("ended %+v", ended)
		}
	}
	if st := l.m.Stats(); removed != 47 || st.Sessions != 48 || st.PendingPurges != 0 {
		t.Fatalf("%d removed: %+v", removed, st)
	}
}
