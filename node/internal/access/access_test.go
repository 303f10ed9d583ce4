package access_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const accessPassword = "correct horse battery staple"

// accessFixture is a service with the policies "staff", "keys" and that of LiveJournal's long sessions.
type accessFixture struct {
	*testing.T
	service *nodetest.Server
}

func newAccessFixture(t *testing.T) accessFixture {
	t.Helper()
	t.Parallel()
	staff, keys := contract.DefaultPolicy(), contract.DefaultPolicy()
	staff.Name, keys.Name, keys.PermanentAllowed = "staff", "keys", true
	journal, _ := contract.Preset(contract.PresetLiveJournalLong)
	return accessFixture{t, nodetest.New(t, nodetest.Options{Policies: []session.Policy{staff, keys, journal}})}
}

func (f accessFixture) wantCode(what string, err error, want session.Code) {
	f.Helper()
	if got := session.CodeOf(err); got != want {
		f.Fatalf("%s: got %v, want the code %q", what, err, want)
	}
}

func (f accessFixture) addUser(name string, role session.Role, policies ...string) {
	f.Helper()
	_, err := f.service.CreateUser(f.Context(), contract.Call{Operator: true},
		session.NewUser{Name: name, Password: accessPassword, Roles: []session.Role{role}, Policies: policies})
	f.wantCode("create "+name, err, "")
}

// logIn logs in with the password, and returns a call with the new key where it is valid.
func (f accessFixture) logIn(l session.Login) contract.Call {
	f.Helper()
	l.Password = accessPassword
	issued, err := f.service.Login(f.Context(), contract.Call{}, l)
	f.wantCode("log in "+l.User, err, "")
	return contract.Call{Key: issued.Key, Audience: issued.Audience}
}

func (f accessFixture) setPolicies(user string, policies ...string) {
	f.Helper()
	_, err := f.service.UpdateUser(f.Context(), contract.Call{Operator: true}, user,
		session.UserChange{Policies: &policies})
	f.wantCode("set the policies of "+user, err, "")
}

func TestLogin_ProtocolPolicyIsNotForSites(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("ann", session.RoleUser)
	login := session.Login{User: "ann", Password: accessPassword, Policy: contract.PresetLiveJournalLong}
	if got := f.logIn(login).Audience; got != session.AudienceLiveJournal {
		t.Errorf("got the audience %q", got)
	}
	login.Site = "wiki.example"
	_, err := f.service.Login(t.Context(), contract.Call{}, login)
	f.wantCode("log in for a site", err, session.CodeForbidden)
}

func TestDelegate_NarrowsRolesAndKeepsAudience(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("desk", session.RoleHelpDesk)
	parent := f.logIn(session.Login{User: "desk", Site: "wiki.example"})
	for _, role := range contract.Roles() {
		issued, err := f.service.Delegate(t.Context(), parent,
			session.DelegationRequest{Label: "script", Roles: []session.Role{role}})
		if role != session.RoleUser && role != session.RoleReadOnly && role != session.RoleHelpDesk {
			f.wantCode("delegate "+string(role), err, session.CodeForbidden)
			continue
		}
		checked, err := f.service.Check(t.Context(), contract.Call{Key: issued.Key, Audience: parent.Audience})
		if err != nil || !slices.Equal(checked.Roles, []session.Role{role}) {
			t.Errorf("delegate %s: got %v, %v", role, checked.Roles, err)
		}
	}
}

func TestEmptyList_SelectsNothing(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("desk", session.RoleHelpDesk)
	parent := f.logIn(session.Login{User: "desk"})
	issued, err := f.service.Delegate(t.Context(), parent,
		session.DelegationRequest{Label: "script", Roles: []session.Role{}})
	f.wantCode("delegate", err, "")
	checked, err := f.service.Check(t.Context(), contract.Call{Key: issued.Key})
	if err != nil || !slices.Equal(checked.Roles, []session.Role{session.RoleUser}) {
		t.Errorf("a delegation of no roles: got %v, %v", checked.Roles, err)
	}
	revoked, err := f.service.RevokeUserSessions(t.Context(), parent, "desk",
		session.UserSessionFilter{Numbers: []uint64{}})
	if err != nil || revoked.Count != 0 {
		t.Errorf("a revocation of no numbers: got %d, %v", revoked.Count, err)
	}
}

func TestDelegate_GainsNoLaterReauthentication(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("ann", session.RoleUser)
	parent := f.logIn(session.Login{User: "ann"})
	f.wantCode("advance", f.service.Log.Advance(10*time.Minute), "")
	delegated, err := f.service.Delegate(t.Context(), parent, session.DelegationRequest{Label: "script"})
	f.wantCode("delegate", err, "")
	renewed, err := f.service.Reauthenticate(t.Context(), parent, session.ReauthCredentials{Password: accessPassword})
	f.wantCode("reauthenticate", err, "")
	_, err = f.service.Check(t.Context(), contract.Call{Key: renewed.Key, MaxAuthAge: 5 * time.Minute})
	f.wantCode("the parent", err, "")
	_, err = f.service.Check(t.Context(), contract.Call{Key: delegated.Key, MaxAuthAge: 5 * time.Minute})
	f.wantCode("the delegated session", err, session.CodeReauthenticate)
}

func TestUpdateUser_LostPolicyEndsItsSessions(t *testing.T) {
	f := newAccessFixture(t)
	f.addUser("carl", session.RoleUser, "staff", "keys", "default")
	staff, kept := f.logIn(session.Login{User: "carl"}), f.logIn(session.Login{User: "carl", Policy: "default"})
	permanent := f.logIn(session.Login{User: "carl", Policy: "keys", Permanent: true})
	f.setPolicies("carl", "default")
	if s := f.service; s.HasSession(staff.Key) || s.HasSession(permanent.Key) || !s.HasSession(kept.Key) {
		t.Errorf("active: staff %v, keys %v, default %v; want only default",
			s.HasSession(staff.Key), s.HasSession(permanent.Key), s.HasSession(kept.Key))
	}
	var many []contract.Call // more than one command removes one by one
	for range 70 {
		many = append(many, f.logIn(session.Login{User: "carl"}))
	}
	f.setPolicies("carl", "staff")
	if slices.ContainsFunc(many, func(c contract.Call) bool { return f.service.HasSession(c.Key) }) {
		t.Error("one of many sessions under the lost policy is active")
	}
}
