package servicetest_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// searches finds users by name prefix, combined with other filters and paging.
func searches(e *env) {
	e.policy("web", session.PolicyChange{PermanentAllowed: ptr(true)})
	var all, web []session.IssuedSession
	for range 3 {
		all = append(all, e.trustedLogin(session.Login{User: "Zoran"}))
		all = append(all, e.trustedLogin(session.Login{User: "zora", ClientAddress: otherAddr}))
		web = append(web, e.loginUnder("zoe", "web"))
		e.trustedLogin(session.Login{User: "bob"})
	}
	permanent := e.trustedLogin(session.Login{User: "zora", Policy: "web", Permanent: true})
	search := func(f session.Filter) []session.ID { return e.ids(e.admin, f, 2) }
	e.wantIDs("ZO", search(session.Filter{UserPrefix: "ZO"}), slices.Concat(all, web)...)
	e.wantIDs("zo under web", search(session.Filter{UserPrefix: "zo", Policy: "web"}), web...)
	e.wantIDs("zo, permanent", search(session.Filter{UserPrefix: "zo", Permanent: true}), permanent)
	e.wantIDs("zo from away", search(session.Filter{UserPrefix: "zo", ClientAddress: otherAddr}), all[1], all[3], all[5])
	e.wantIDs("zo of a user", search(session.Filter{UserPrefix: "zo", User: "zoran"}), all[0], all[2], all[4])
	e.wantIDs("b of a user", search(session.Filter{UserPrefix: "b", User: "zoran"}))
	e.wantIDs("no match", search(session.Filter{UserPrefix: "zora-"}))
	_, err := e.s.ListSessions(e.Context(), with(all[0]), session.Filter{UserPrefix: "zoran"}, session.PageRequest{})
	e.wantCode("a user searches", err, session.CodeForbidden)
	revoked, err := e.s.RevokeSessions(e.Context(), e.admin, session.Filter{UserPrefix: "zoe"})
	e.ok("revoke", err)
	if revoked.Count != len(web) {
		e.Errorf("%d sessions were revoked, want %d", revoked.Count, len(web))
	}
	e.wantInvalid("a session that was found", web[0])
	e.wantValid("another one", all[0])
}

// activity checks that every server reports the same activity.
func activity(e *env) {
	e.user("ada")
	ada := e.login("ada")
	_, err := e.s.Login(e.Context(), contract.Call{Address: clientAddr}, session.Login{User: "ada", Password: "wrong"})
	e.wantCode("a wrong password", err, session.CodeUnauthenticated)
	_, err = e.s.Logout(e.Context(), with(ada))
	e.ok("log out", err)
	e.advance(20 * time.Minute)
	for n, s := range e.services {
		got, err := s.Activity(e.Context(), e.admin)
		e.ok("activity", err)
		var sum session.ActivityStep
		for _, step := range got.Steps {
			sum.Logins, sum.Rejected = sum.Logins+step.Logins, sum.Rejected+step.Rejected
			sum.Sessions, sum.Begin = sum.Sessions+step.Ends["logout"], step.Begin
		}
		if last := got.Steps[len(got.Steps)-1]; sum.Logins != 2 || sum.Rejected != 1 || sum.Sessions != 1 ||
			last.Sessions != 1 || len(got.Steps) < 3 || got.Step != 10*time.Minute {
			e.Errorf("service %d: %+v", n, got)
		}
	}
	_, err = e.s.Activity(e.Context(), with(e.login("ada")))
	e.wantCode("as a user", err, session.CodeForbidden)
}

// previews checks that a preview reports a change's effect and changes nothing.
func previews(e *env) {
	e.policy("web", session.PolicyChange{IdleTimeout: ptr(20 * time.Minute), TouchWindow: ptr(time.Duration(0))})
	old, unused := e.loginUnder("ada", "web"), e.loginUnder("ada", "web")
	e.advance(10 * time.Minute)
	e.use("a use", old)
	young := e.loginUnder("bob", "web")
	preview := func(ch session.PolicyChange) (session.PolicyPreview, error) {
		return e.other.PreviewPolicy(e.Context(), e.admin, "web", ch)
	}
	got, err := preview(session.PolicyChange{IdleTimeout: ptr(5 * time.Minute)})
	e.ok("preview", err)
	if got.Sessions != 3 || got.EndNow != 1 || got.EndSooner != 2 || got.Policy.IdleTimeout != 5*time.Minute {
		e.Errorf("a shorter idle timeout: %+v", got)
	}
	if got, err = preview(session.PolicyChange{IdleTimeout: ptr(time.Hour)}); err != nil || got.EndNow+got.EndSooner != 0 {
		e.Errorf("a longer idle timeout: %+v, %v", got, err)
	}
	for _, s := range []session.IssuedSession{old, unused, young} {
		e.wantValid("after the previews", s)
	}
	_, err = preview(session.PolicyChange{IdleTimeout: ptr(time.Nanosecond)})
	e.wantCode("an impossible change", err, session.CodeInvalid)
	_, err = preview(session.PolicyChange{IfMatch: ptr(uint64(1))})
	e.wantCode("another version", err, session.CodeVersionMismatch)
	_, err = e.s.PreviewPolicy(e.Context(), e.admin, "missing", session.PolicyChange{})
	e.wantCode("no such policy", err, session.CodeNotFound)
	_, err = e.s.PreviewPolicy(e.Context(), with(old), "web", session.PolicyChange{})
	e.wantCode("as a user", err, session.CodeForbidden)
}

// On nodes with an audit log, the history includes everything acknowledged before.
func TestHistory(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]starter{"raft": raft(1), "memory": inMemory} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newEnv(t, start(t, func(c *node.Config) { c.Audit.File = filepath.Join(c.Cluster.Dir, "audit.log") }))
			e.user("ada")
			ada := e.login("ada")
			_, err := e.s.Logout(e.Context(), with(ada))
			e.ok("log out", err)
			q := session.HistoryQuery{User: "ADA", Limit: 2}
			got, err := e.s.History(e.Context(), e.admin, q)
			e.ok("history", err)
			if len(got.Events) != 2 || got.Events[0].Kind != session.EventSessionEnded || got.Events[0].Session != ada.ID ||
				got.Events[1].Description != "logged in with a password" || got.Events[1].ClientAddress != clientAddr {
				t.Fatalf("the newest events: %+v", got)
			}
			q.Before = got.Next
			got, err = e.s.History(e.Context(), e.admin, q)
			e.ok("history", err)
			if len(got.Events) != 1 || got.Events[0].Kind != session.EventUserCreated || got.Events[0].Actor != "admin" ||
				got.Next != "" || !got.ReadBackTo.IsZero() {
				t.Fatalf("the first events: %+v", got)
			}
			_, err = e.s.History(e.Context(), with(e.login("ada")), q)
			e.wantCode("as a user", err, session.CodeForbidden)
			q.Before = "x"
			_, err = e.s.History(e.Context(), e.admin, q)
			e.wantCode("a wrong cursor", err, session.CodeInvalid)
		})
	}
}

func noHistory(e *env) {
	if got, err := e.s.History(e.Context(), e.admin, session.HistoryQuery{User: "ada"}); err != nil || !got.Off {
		e.Errorf("a node without an audit log: %+v, %v", got, err)
	}
}
