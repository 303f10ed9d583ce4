package batching_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestCallerKeyHash_IsKeyThatClientPresented(t *testing.T) {
	t.Parallel()
	caller, subject := &fsmpb.Caller{KeyHash: []byte("caller")}, []byte("subject")
	for _, c := range []struct {
		command *fsmpb.Command
		want    string
	}{
		{&fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: &fsmpb.Transact{Caller: caller}}}, "caller"},
		{&fsmpb.Command{Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{KeyHash: subject}}}, "subject"},
		{&fsmpb.Command{Kind: &fsmpb.Command_TouchSession{
			TouchSession: &fsmpb.TouchSession{KeyHash: subject, Caller: caller},
		}}, "caller"},
		{&fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: &fsmpb.CreateSession{KeyHash: subject}}}, ""},
		{&fsmpb.Command{Kind: &fsmpb.Command_ImportKeys{ImportKeys: &fsmpb.ImportKeys{}}}, ""},
	} {
		if got := string(batching.CallerKeyHash(c.command)); got != c.want {
			t.Errorf("%v: got %q, want %q", c.command, got, c.want)
		}
	}
}

func TestFlowOf_LoginsDoNotShareGroupWithOtherRequests(t *testing.T) {
	t.Parallel()
	m := fsm.New(fsm.Options{})
	patch := &fsmpb.Command{Kind: &fsmpb.Command_PatchAttributes{PatchAttributes: &fsmpb.PatchAttributes{}}}
	service := &fsmpb.Caller{KeyHash: []byte("service")}
	usedCode := &fsmpb.PutSecondFactors{Reason: fsmpb.PutSecondFactors_REASON_USED}
	for _, c := range []*fsmpb.Command{
		{Kind: &fsmpb.Command_TakeAttempt{TakeAttempt: &fsmpb.TakeAttempt{}}},
		{Kind: &fsmpb.Command_PutSecondFactors{PutSecondFactors: usedCode}},
		{Kind: &fsmpb.Command_CreateSession{CreateSession: &fsmpb.CreateSession{User: "ann"}}},
		{Kind: &fsmpb.Command_CreateSession{CreateSession: &fsmpb.CreateSession{User: "ann", Caller: service}}},
	} {
		if got := batching.FlowOf(c, m); got.Group == batching.FlowOf(patch, m).Group || got.IsCluster() {
			t.Errorf("%v: got the group %q", c, got.Group)
		}
	}
}

func TestFlowOf_ServicesCreateSessionsOutsideGroupOfOtherLogins(t *testing.T) {
	t.Parallel()
	groupOf := func(c *fsmpb.Command) string { return batching.FlowOf(c, fsm.New(fsm.Options{})).Group }
	create := &fsmpb.CreateSession{User: "ann", Caller: &fsmpb.Caller{KeyHash: []byte("service")}}
	ofService := groupOf(&fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: create}})
	for _, step := range []*fsmpb.Command{
		{Kind: &fsmpb.Command_TakeAttempt{TakeAttempt: &fsmpb.TakeAttempt{}}},
		{Kind: &fsmpb.Command_CreateSession{CreateSession: &fsmpb.CreateSession{User: "bob"}}},
	} {
		if groupOf(step) == ofService {
			t.Errorf("%v: got the group of a service's logins, %q", step, ofService)
		}
	}
}

// The command has all of the user's factors, and would use up the share in which every login counts its attempt.
func TestFlowOf_SecondFactorOfLoginIsChargedToItsUser(t *testing.T) {
	t.Parallel()
	used := &fsmpb.PutSecondFactors{
		Reason: fsmpb.PutSecondFactors_REASON_USED, Caller: &fsmpb.Caller{Verified: &fsmpb.VerifiedUser{User: "ann"}},
	}
	c := &fsmpb.Command{Kind: &fsmpb.Command_PutSecondFactors{PutSecondFactors: used}}
	if got := batching.FlowOf(c, fsm.New(fsm.Options{})).Owner.Name; got != "ann" {
		t.Errorf("got the owner %q, want ann", got)
	}
}

func TestFlowOf_UnknownKeysShareNothingWithLogoutsOfProviders(t *testing.T) {
	t.Parallel()
	m := fsm.New(fsm.Options{})
	unknownKey := &fsmpb.RevokeSession{KeyHash: make([]byte, 32)}
	provider := &fsmpb.RevokeIdentity{Caller: &fsmpb.Caller{System: true}}
	flood := batching.FlowOf(&fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: unknownKey}}, m)
	logout := batching.FlowOf(&fsmpb.Command{Kind: &fsmpb.Command_RevokeIdentity{RevokeIdentity: provider}}, m)
	if flood.Group == logout.Group || flood.IsCluster() {
		t.Errorf("got the groups %q and %q", flood.Group, logout.Group)
	}
}

func TestFlowOf_LogoutOfUnknownKeyIsUnauthenticated(t *testing.T) {
	t.Parallel()
	logout := &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{KeyHash: make([]byte, 32)}}
	if f := batching.FlowOf(&fsmpb.Command{Kind: logout}, fsm.New(fsm.Options{})); !f.IsUnauthenticated() {
		t.Errorf("got the flow %+v, which has an authenticated caller's share of a full disk", f)
	}
}

func TestFlowOf_BackgroundWritesOfApplicationHaveLimitedShare(t *testing.T) {
	t.Parallel()
	flowOf := func(c *fsmpb.Transact) batching.Flow {
		return batching.FlowOf(&fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: c}}, fsm.New(fsm.Options{}))
	}
	var shares batching.EntryShares
	shares.Take(batching.ApplicationFlow("shop"), 1, 1)
	for name, f := range map[string]batching.Flow{
		"reclassification":            flowOf(&fsmpb.Transact{Caller: &fsmpb.Caller{System: true}, Application: "shop"}),
		"that of another application": flowOf(&fsmpb.Transact{Caller: &fsmpb.Caller{System: true}, Application: "blog"}),
		"incidents":                   flowOf(&fsmpb.Transact{Incidents: []*fsmpb.Incident{{}}}),
	} {
		within := shares.Take(f, 1, 1)
		beyond := shares.Take(f, 1, 1)
		if !within || beyond {
			t.Errorf("%s: accepted within the share: %t, and beyond it: %t", name, within, beyond)
		}
	}
}

func TestFlowOf_LogoutOfProviderHasOwnShareForItsUser(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	identity := session.ProviderIdentity{Issuer: "https://id.example.org", Subject: "1"}
	login := session.Login{User: "ann", Trusted: true, Identity: &identity}
	issued, err := s.Login(t.Context(), contract.Call{Operator: true}, login)
	if err != nil {
		t.Fatal(err)
	}
	m := copyState(t, s)
	subject, key := contract.SubjectHash(identity), issued.Key.Hash()
	byProvider := batching.FlowOf(&fsmpb.Command{Kind: &fsmpb.Command_RevokeIdentity{
		RevokeIdentity: &fsmpb.RevokeIdentity{Caller: &fsmpb.Caller{System: true}, SubjectHash: subject[:]},
	}}, m)
	byUser := batching.FlowOf(&fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{
		RevokeSession: &fsmpb.RevokeSession{KeyHash: key[:]},
	}}, m)
	if byProvider.Owner.Name != "ann" || byProvider.Share() == byUser.Share() {
		t.Errorf("got %+v, want a flow of ann other than %+v", byProvider, byUser)
	}
}

func TestFlowOf_LogoutsOfUnknownRealmUsersHaveOneShare(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	shop, err := s.CreateApplication(t.Context(), contract.Call{Operator: true},
		session.Application{Name: "shop", Framework: "express"})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.SaveSession(t, s, shop.Key, "1", "ann")
	m := copyState(t, s)
	shareOf := func(users ...string) batching.Flow {
		logout := &fsmpb.RevokeIdentity{Caller: &fsmpb.Caller{System: true}, RealmUsers: users}
		return batching.FlowOf(&fsmpb.Command{Kind: &fsmpb.Command_RevokeIdentity{RevokeIdentity: logout}}, m).Share()
	}
	if bob, cid := shareOf("shop/bob"), shareOf("shop/cid"); bob != cid {
		t.Errorf("unknown users have the shares %+v and %+v, want one", bob, cid)
	}
	if ann := shareOf("blog/ann", "shop/ann"); ann.Owner.Name != "shop/ann" {
		t.Errorf("got the share %+v, want that of the user with a session", ann)
	}
}

func copyState(t *testing.T, s *nodetest.Server) *fsm.Machine {
	t.Helper()
	state, err := s.Log.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	m := fsm.New(fsm.Options{})
	if err := m.Restore(bytes.NewReader(state)); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestFlowOf_UsersCannotUseUpOthersShareOfRevocations(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	commands := map[string][]*fsmpb.Command{}
	for _, user := range []string{"ann", "bob", "cid"} {
		identity := session.ProviderIdentity{Issuer: "https://id.example.org", Subject: user}
		login := session.Login{User: user, Trusted: true, Identity: &identity}
		issued, err := s.Login(t.Context(), contract.Call{Operator: true}, login)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Rotate(t.Context(), contract.Call{Key: issued.Key}); err != nil {
			t.Fatal(err)
		}
		subject, rotated := contract.SubjectHash(identity), issued.Key.Hash()
		commands["reuse"] = append(commands["reuse"], &fsmpb.Command{
			Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{KeyHash: rotated[:]}},
		})
		commands["provider"] = append(commands["provider"], &fsmpb.Command{Kind: &fsmpb.Command_RevokeIdentity{
			RevokeIdentity: &fsmpb.RevokeIdentity{Caller: &fsmpb.Caller{System: true}, SubjectHash: subject[:]},
		}})
	}
	if err := s.Log.Advance(10 * time.Minute); err != nil {
		t.Fatal(err)
	}
	const limit = 100
	m := copyState(t, s)
	var shares batching.EntryShares
	for cause, ofUsers := range commands {
		for _, c := range ofUsers {
			f := batching.FlowOf(c, m)
			within := shares.Take(f, limit, limit)
			beyond := shares.Take(f, limit, limit)
			if !within || beyond {
				t.Errorf("%s of %s: accepted within the share: %t, and beyond it: %t", cause, f.Owner.Name, within, beyond)
			}
		}
	}
}

func TestFlowOf_SupersededKeyHasOwnerUnlessItCanBeReplayed(t *testing.T) {
	t.Parallel()
	s, operator := nodetest.New(t, nodetest.Options{}), contract.Call{Operator: true}
	must := func(issued session.IssuedSession, err error) session.IssuedSession {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return issued
	}
	offer := session.PolicyChange{DeviceBound: new(session.DeviceOffer)}
	if _, err := s.PutPolicy(t.Context(), operator, "default", offer); err != nil {
		t.Fatal(err)
	}
	ann := must(s.Login(t.Context(), operator, session.Login{User: "ann", Trusted: true}))
	current := must(s.Rotate(t.Context(), contract.Call{Key: ann.Key})).Key.Hash()
	bob := must(s.Login(t.Context(), operator, session.Login{User: "bob", Trusted: true}))
	registration := contract.DeviceProof{Token: testutil.NewDevice().Register(bob.Registration)}
	bob = must(s.BindDevice(t.Context(), contract.Call{}, registration))
	if err := s.Log.Advance(10 * time.Minute); err != nil {
		t.Fatal(err)
	}
	rotated, expired := ann.Key.Hash(), bob.Key.Hash()
	touchWith := func(key session.KeyHash) batching.Flow {
		touch := &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{KeyHash: key[:]}}
		return batching.FlowOf(&fsmpb.Command{Kind: touch}, copyState(t, s))
	}
	if report := touchWith(rotated); report.Owner.Name != "ann" || report == touchWith(current) {
		t.Errorf("the report of a reuse has the flow %+v, want one of ann that the current key cannot fill", report)
	}
	for want, c := range map[string]*fsmpb.Command{
		"ann": {Kind: &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{KeyHash: rotated[:]}}},
		"":    {Kind: &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{KeyHash: expired[:]}}},
		"bob": {Kind: &fsmpb.Command_RotateByDevice{RotateByDevice: &fsmpb.RotateByDevice{KeyHash: expired[:]}}},
	} {
		if got := batching.FlowOf(c, copyState(t, s)).Owner.Name; got != want {
			t.Errorf("%T: got the owner %q, want %q", c.Kind, got, want)
		}
	}
}
