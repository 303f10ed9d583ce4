package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// withUnsortedPolicies returns a log in which ann has sessions under the policies zeta and alpha, which were created in
// that order, after a policy that was deleted.
func withUnsortedPolicies(t *testing.T, sessionsOfZeta, sessionsOfAlpha int) *log {
	t.Helper()
	l := newLog(t, fsm.Options{})
	for _, name := range []string{"deleted", "zeta", "alpha"} {
		l.must(putPolicy(timers(name, 3_600_000, 0, 0)))
	}
	l.must(deletePolicyNamed("deleted"))
	ann := account("ann", "hash")
	ann.Policies = &fsmpb.NameList{Names: []string{"default", "zeta", "alpha"}}
	l.must(putUser(ann))
	for n := range sessionsOfZeta + sessionsOfAlpha {
		login := trustedLogin(n, "ann")
		login.Policy = "zeta"
		if n >= sessionsOfZeta {
			login.Policy = "alpha"
		}
		l.must(create(login))
	}
	return l
}

func deletePolicyNamed(name string) *fsmpb.Command {
	c := &fsmpb.DeletePolicy{Name: name, Caller: system()}
	return &fsmpb.Command{Kind: &fsmpb.Command_DeletePolicy{DeletePolicy: c}}
}

// wantSameAfterRestore applies an entry to l's machine, and to one that has loaded its snapshot.
func wantSameAfterRestore(l *log, commands ...*fsmpb.Command) {
	l.t.Helper()
	replica := *l
	replica.reinstall()
	l.apply(commands...)
	replica.apply(commands...)
	if !bytes.Equal(snapshotOf(l.t, replica.m), snapshotOf(l.t, l.m)) {
		l.t.Error("a replica that has loaded a snapshot has another state")
	}
}

func TestRestore_KeepsOrderOfPoliciesAtUserQuota(t *testing.T) {
	t.Parallel()
	const half = int(contract.MinUserBytes>>10) / 2
	l := withUnsortedPolicies(t, half, half)
	l.must(putLimits(&fsmpb.PutLimits{MaxUserBytes: new(contract.MinUserBytes), Caller: system()}))
	wantSameAfterRestore(l, create(trustedLogin(2*half, "ann")))
}

func TestRestore_KeepsOrderOfLostPolicies(t *testing.T) {
	t.Parallel()
	l := withUnsortedPolicies(t, 1, 65)
	change := &fsmpb.PutUser{
		Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Policies: &fsmpb.NameList{Names: []string{"default"}}, Caller: system(),
	}
	wantSameAfterRestore(l, putUser(change), deletePolicyNamed("zeta"))
}

func TestLimit_OfPolicyWithLastIndex(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	var last *fsmpb.PutPolicy
	for n := 1; n < contract.MaxPolicies; n++ {
		last = timers(fmt.Sprint("policy", n), 60_000, 0, 0)
		last.MaxSessions, last.OnLimit = ptr(uint32(1)), fsmpb.OnLimit_ON_LIMIT_REJECT
		l.must(putPolicy(last))
	}
	for n, want := range []session.Code{codeOK, session.CodeSessionLimit} {
		login := trustedLogin(n, "ann")
		login.Policy = last.Name
		l.wantCode(create(login), want)
	}
}
