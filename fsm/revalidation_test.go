package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

func revalidate(c *fsmpb.RevalidateSession) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_RevalidateSession{RevalidateSession: c}}
}

// loginSharingTokens is a login at a provider that keeps one refresh token for each user.
func loginSharingTokens(n int) *fsmpb.Command {
	login := providerLogin(n, "corp.ann")
	login.External.SharesTokens = true
	login.External.Provider.Tokens = fmt.Appendf(nil, "%01000d", n)
	return create(login)
}

func TestTokenSharingWork_GrowsWithSessionsUpToTheLimit(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	if got := l.m.TokenSharingWork("corp.ann"); got != 0 {
		t.Errorf("without sessions: got %v, want 0", got)
	}
	l.must(create(providerLogin(1, "corp.ann")))
	each := l.m.TokenSharingWork("corp.ann")
	if each <= 0 {
		t.Fatalf("with one session: got %v", each)
	}
	for n := 2; n <= fsm.MaxIdentityRevocations+10; n++ {
		l.must(create(providerLogin(n, "corp.ann")))
		want := each * time.Duration(min(n, fsm.MaxIdentityRevocations))
		if got := l.m.TokenSharingWork("corp.ann"); got != want {
			t.Fatalf("with %d sessions: got %v, want %v", n, got, want)
		}
	}
}

// BenchmarkTokenSharingLogin measures what TokenSharingWork declares.
func BenchmarkTokenSharingLogin(b *testing.B) {
	l := newLog(b, fsm.Options{})
	n := 1
	for ; n <= fsm.MaxIdentityRevocations; n++ {
		l.must(loginSharingTokens(n))
	}
	for b.Loop() {
		n++
		l.must(loginSharingTokens(n))
	}
	b.ReportMetric(float64(l.m.TokenSharingWork("corp.ann").Nanoseconds()), "declared-ns/op")
}

func TestRevalidateSession_SurvivesSnapshotAndFreesMemory(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(2, "bob")))
	l.must(create(providerLogin(3, "corp.ann"))) // the pin outlives the sessions
	l.must(revalidate(&fsmpb.RevalidateSession{Id: bytesOf(idOf(3)), DueMs: start + 300_000}))
	before := l.m.MemoryBytes()
	next := &fsmpb.ProviderSession{Tokens: []byte("second"), DueMs: start + 400_000, Unconfirmed: true}
	l.must(create(providerLogin(1, "corp.ann")))
	l.must(revalidate(&fsmpb.RevalidateSession{Id: bytesOf(idOf(1)), DueMs: start + 300_000, Provider: next}))
	l.must(revalidate(&fsmpb.RevalidateSession{Id: bytesOf(idOf(1)), DueMs: start + 300_000})) // a late revocation
	l.must(revalidate(&fsmpb.RevalidateSession{Id: bytesOf(idOf(2))}))                         // not from a provider
	for _, m := range []*fsm.Machine{l.m, restored(t, snapshotOf(t, l.m), fsm.Options{})} {
		early, due := m.DueSessions(start+399_999, 9, nil), m.DueSessions(start+400_000, 9, nil)
		if len(early) != 0 || len(due) != 1 || string(due[0].Tokens) != "second" {
			t.Errorf("got %+v, then %+v", early, due)
		}
		if early, late := m.RevalidationDelayMS(start), m.RevalidationDelayMS(start+400_007); early != 0 || late != 7 {
			t.Errorf("got delays of %d and %d ms, want 0 and 7", early, late)
		}
		if got := m.Stats().UnconfirmedSessions; got != 1 {
			t.Errorf("got %d unconfirmed sessions, want 1", got)
		}
		if at, _ := m.NextDeadlineMS(); at != start+600_000 || m.MemoryBytes() != l.m.MemoryBytes() {
			t.Errorf("got the deadline %d and %d bytes", at-start, m.MemoryBytes())
		}
	}
	l.clock = start + 600_000
	if ended := l.apply().Ended; len(ended) != 1 || ended[0].Cause != fsm.CauseUnconfirmed || l.m.MemoryBytes() != before {
		t.Errorf("got %+v and %d bytes, want one ended session and %d", ended, l.m.MemoryBytes(), before)
	}
	if got := l.m.Stats().UnconfirmedSessions; got != 0 {
		t.Errorf("got %d unconfirmed sessions after the end", got)
	}
}
