package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	codeOK              = session.Code("")
	codeInvalid         = session.CodeInvalid
	codeTooLarge        = session.CodeTooLarge
	codeUnauthenticated = session.CodeUnauthenticated
	codeForbidden       = session.CodeForbidden
	codeNotFound        = session.CodeNotFound
	codeExists          = session.CodeExists
	codeConflict        = session.CodeConflict
	codeVersion         = session.CodeVersionMismatch
	codeIdempotency     = session.CodeIdempotencyMismatch
)

func (l *log) wantLive(n int, want bool) {
	l.t.Helper()
	r, byKey := l.m.SessionByKey(keyOf(n))
	_, byID := l.m.SessionByID(idOf(n))
	if byKey != want || byID != want {
		l.t.Fatalf("session %d is there by key: %v, by id: %v, want %v (%+v)", n, byKey, byID, want, r)
	}
}

func TestSession_UseExtendsAndLogExpires(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 2000, 0, 100)))
	made := l.must(create(trustedLogin(1, "ann"))).GetSession()
	if made.DeadlineMs != start+2100 || made.Number != 1 || made.AbsoluteExpiryMs != 0 || made.CreatedMs != start {
		t.Fatalf("created: %v", made)
	}
	l.clock += 2099
	l.apply()
	l.wantLive(1, true)
	l.must(touch(1))
	l.clock += 2099
	l.apply()
	if r, ok := l.m.SessionByKey(keyOf(1)); !ok || r.DeadlineMS != start+2099+2100 {
		t.Fatalf("after the touch: %+v %v", r, ok)
	}
	l.clock++
	applied := l.apply()
	if len(applied.Ended) != 1 || applied.Ended[0].Cause != fsm.CauseIdle || applied.Ended[0].User != "ann" {
		t.Fatalf("ended: %+v", applied.Ended)
	}
	l.wantLive(1, false)
	l.wantCode(touch(1), codeUnauthenticated)
}

func TestSession_UseKeepsAbsoluteExpiry(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 2000, 5000, 0)))
	l.must(create(trustedLogin(1, "ann")))
	for range 4 {
		l.clock += 1249
		l.must(touch(1))
	}
	l.clock = start + 5000
	if ended := l.apply().Ended; len(ended) != 1 || ended[0].Cause != fsm.CauseAbsolute ||
		ended[0].DeadlineMS != start+5000 {
		t.Fatalf("ended: %+v", ended)
	}
}

// A session is invalid from the entry whose clock passes its deadline, even if it is removed later.
func TestSession_InvalidBeforeRemoval(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{RemovalsPerEntry: 2})
	l.must(putPolicy(timers("default", 2000, 0, 0)))
	for i := range 7 {
		l.must(create(trustedLogin(i, "ann")))
	}
	l.clock += 2000
	if ended := len(l.apply().Ended); ended != 2 {
		t.Fatalf("%d ended, want 2", ended)
	}
	for i := range 7 {
		l.wantLive(i, false)
	}
	if items, _, done := l.m.ListSessions(session.Filter{}, 0, 0, 10, 100); len(items) != 0 || !done {
		t.Fatalf("the list shows %d dead sessions", len(items))
	}
	if at, ok := l.m.NextDeadlineMS(); !ok || at != start+2000 {
		t.Fatalf("next deadline %d %v", at, ok)
	}
	for _, want := range []int{2, 2, 1, 0} {
		if ended := len(l.apply().Ended); ended != want {
			t.Fatalf("%d ended, want %d", ended, want)
		}
	}
}

// G3: nothing that was in flight brings an ended session back.
func TestSession_IsNeverRevived(t *testing.T) {
	t.Parallel()
	ends := map[string]*fsmpb.Command{
		"logout":      revokeKey(1),
		"by id":       revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(1)), Caller: system()}),
		"by ids":      revokeMany(&fsmpb.RevokeSessions{Ids: [][]byte{bytesOf(idOf(1))}, Caller: system()}),
		"all of user": revokeUser(&fsmpb.RevokeUserSessions{User: "ann", Caller: system()}),
		"disabled": putUser(
			&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Disabled: ptr(true), Caller: system()},
		),
		"new password": putUser(
			&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, PasswordHash: ptr("new"), Caller: system()},
		),
		"deleted": deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}),
	}
	for name, end := range ends {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{RemovalsPerEntry: 1})
			l.must(putUser(account("ann", "old")))
			first := trustedLogin(1, "ann")
			first.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(50)), BodyHash: bytesOf(keyOf(51))}
			l.must(create(first))
			// Later commands in the same entry do not find the session either.
			repeated := patch(
				&fsmpb.PatchAttributes{
					KeyHash: bytesOf(keyOf(1)),
					Caller:  nil,
					Changes: []*fsmpb.AttributeChange{{Name: "a", Value: []byte("1")}},
				},
			)
			results := l.apply(end, touch(1), repeated).Batches[0].Results
			if codeOf(results[0]) != codeOK || codeOf(results[1]) != codeUnauthenticated ||
				codeOf(results[2]) != codeUnauthenticated {
				t.Fatalf("got %v", results)
			}
			l.wantLive(1, false)
			// The old keys stay invalid after the user is enabled or recreated.
			l.do(
				putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE, Disabled: ptr(false), Caller: system()}),
			)
			l.do(putUser(account("ann", "other")))
			l.wantLive(1, false)
			l.wantCode(touch(1), codeUnauthenticated)
			// A retried request creates a new session instead of reviving the old one.
			retry := trustedLogin(2, "ann")
			retry.Idempotency = first.Idempotency
			r := l.must(create(retry))
			if r.Repeated || r.GetSession().Number != 2 {
				t.Fatalf("the retry got %v", r)
			}
			l.wantLive(1, false)
			l.wantLive(2, true)
			for range 5 {
				l.apply()
			}
			if st := l.m.Stats(); st.Sessions != 1 || st.PendingPurges != 0 {
				t.Fatalf("left: %+v", st)
			}
		})
	}
}

func TestLoginRetry_ReturnsSessionWithNewKey(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	request := func(n int, body int) *fsmpb.Command {
		c := trustedLogin(n, "ann")
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(50)), BodyHash: bytesOf(keyOf(body))}
		return create(c)
	}
	first := l.must(request(1, 60)).GetSession()
	retry := l.must(request(2, 60))
	if !retry.Repeated || !bytes.Equal(retry.GetSession().Id, first.Id) {
		t.Fatalf("got %v", retry)
	}
	if _, ok := l.m.SessionByKey(keyOf(1)); ok {
		t.Fatal("the first key still works")
	}
	if r, ok := l.m.SessionByKey(keyOf(2)); !ok || r.ID != idOf(1) {
		t.Fatal("the new key does not work")
	}
	l.wantCode(request(3, 61), codeIdempotency)
	l.clock += contract.IdempotencyLifetime.Milliseconds() - 1
	if r := l.must(request(4, 60)); !r.Repeated {
		t.Fatal("forgotten early")
	}
	l.clock++
	if r := l.must(request(5, 61)); r.Repeated || r.GetSession().Number != 2 {
		t.Fatalf("remembered for too long: %v", r)
	}
}

// Expired records are pruned in steps. One that awaits pruning is ignored, and pruning it does not affect its
// replacement.
func TestIdempotency_PrunesInSteps(t *testing.T) {
	t.Parallel()
	const records = 5000
	l := newLog(t, fsm.Options{})
	request := func(n, scope int) *fsmpb.Command {
		c := trustedLogin(n, "ann")
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(-scope)), BodyHash: bytesOf(keyOf(0))}
		return create(c)
	}
	for first := 1; first <= records; first += 500 {
		var commands []*fsmpb.Command
		for n := first; n < first+500; n++ {
			commands = append(commands, request(n, n))
		}
		l.apply(commands...)
	}
	l.clock += contract.IdempotencyLifetime.Milliseconds()
	if r := l.must(request(10_000, records)); r.Repeated {
		t.Fatal("an outdated record was used")
	}
	if st := l.m.Stats(); st.IdempotencyRecords <= 1 || st.IdempotencyRecords >= records {
		t.Fatalf("%d records are left after one entry", st.IdempotencyRecords)
	}
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	for range 3 {
		l.apply()
	}
	if st := l.m.Stats(); st.IdempotencyRecords != 1 {
		t.Fatalf("%d records are left", st.IdempotencyRecords)
	}
	if r := l.must(request(10_001, records)); !r.Repeated || r.GetSession().Number != records+1 {
		t.Fatalf("the new record was lost: %v", r)
	}
}

func TestSession_NumbersAreNotReused(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for i := range 5 {
		l.must(create(trustedLogin(i, "ann")))
	}
	for i := range 5 {
		l.must(revokeKey(i))
	}
	if _, ok := l.m.User("ann"); ok {
		t.Fatal("the record of an unknown user outlives its sessions")
	}
	if n := l.must(create(trustedLogin(10, "ann"))).GetSession().Number; n != 6 {
		t.Fatalf("number %d, want 6", n)
	}
	if n := l.must(create(trustedLogin(11, "bob"))).GetSession().Number; n != 6 {
		t.Fatalf("number %d, want 6: one that any dropped user may have had", n)
	}
}

func TestApply_MalformedCommandChangesNothing(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 1<<15)
	at := func(change func(*fsmpb.CreateSession)) *fsmpb.Command {
		c := trustedLogin(7, "bob")
		change(c)
		return create(c)
	}
	attributes := func(n, size int) (out []*fsmpb.Attribute) {
		for i := range n {
			out = append(out, &fsmpb.Attribute{Name: fmt.Sprintf("a%02d", i), Value: bytes.Repeat([]byte("x"), size)})
		}
		return out
	}
	key, id := bytesOf(keyOf(1)), bytesOf(idOf(1))
	change := func(c *fsmpb.AttributeChange) *fsmpb.Command {
		return patch(&fsmpb.PatchAttributes{KeyHash: key, Caller: system(), Changes: []*fsmpb.AttributeChange{c}})
	}
	put := func(f func(*fsmpb.PutUser)) *fsmpb.Command {
		u := account("new", "hash")
		f(u)
		return putUser(u)
	}
	for name, c := range map[string]struct {
		command *fsmpb.Command
		want    session.Code
	}{
		"empty create": {create(&fsmpb.CreateSession{}), codeInvalid},
		"short key":    {at(func(c *fsmpb.CreateSession) { c.KeyHash = c.KeyHash[1:] }), codeInvalid},
		"long key":     {at(func(c *fsmpb.CreateSession) { c.KeyHash = append(c.KeyHash, 1) }), codeInvalid},
		"short id":     {at(func(c *fsmpb.CreateSession) { c.Id = c.Id[1:] }), codeInvalid},
		"no user":      {at(func(c *fsmpb.CreateSession) { c.User = "" }), codeInvalid},
		"long user": {at(func(c *fsmpb.CreateSession) { c.User = long[:session.MaxUserNameBytes+1] }),
			codeInvalid},
		"IPv4 address":           {at(func(c *fsmpb.CreateSession) { c.Address = []byte{10, 0, 0, 1} }), codeInvalid},
		"trusted without caller": {at(func(c *fsmpb.CreateSession) { c.Caller = nil }), codeInvalid},
		"trusted with version":   {at(func(c *fsmpb.CreateSession) { c.UserVersion = 3 }), codeInvalid},
		"local but not local":    {at(func(c *fsmpb.CreateSession) { c.WritesLocal = true }), codeInvalid},
		"empty caller":           {at(func(c *fsmpb.CreateSession) { c.Caller = &fsmpb.Caller{} }), codeInvalid},
		"key and system": {at(func(c *fsmpb.CreateSession) {
			c.Caller = &fsmpb.Caller{System: true,
				KeyHash: key}
		}), codeInvalid},
		"unknown role": {at(func(c *fsmpb.CreateSession) { c.Caller = callerKey(1, 9) }), codeInvalid},
		"long user agent": {at(func(c *fsmpb.CreateSession) { c.UserAgent = long[:contract.MaxUserAgentBytes+1] }),
			codeTooLarge},
		"long policy name": {at(func(c *fsmpb.CreateSession) { c.Policy = long[:session.MaxPolicyNameBytes+1] }),
			codeInvalid},
		"no such policy": {at(func(c *fsmpb.CreateSession) { c.Policy = "missing" }), codeInvalid},
		"short scope": {at(func(c *fsmpb.CreateSession) {
			c.Idempotency = &fsmpb.Idempotency{ScopeHash: id,
				BodyHash: key}
		}), codeInvalid},
		"long body hash": {at(func(c *fsmpb.CreateSession) {
			c.Idempotency = &fsmpb.Idempotency{ScopeHash: key, BodyHash: append(bytes.Clone(key), 1)}
		}), codeInvalid},
		"used key":           {at(func(c *fsmpb.CreateSession) { c.KeyHash = key }), codeConflict},
		"used id":            {at(func(c *fsmpb.CreateSession) { c.Id = id }), codeConflict},
		"nameless attribute": {at(func(c *fsmpb.CreateSession) { c.Attributes = []*fsmpb.Attribute{{}} }), codeInvalid},
		"repeated attribute": {at(func(c *fsmpb.CreateSession) {
			c.Attributes = []*fsmpb.Attribute{{Name: "a"},
				{Name: "a"}}
		}), codeInvalid},
		"many attributes": {at(func(c *fsmpb.CreateSession) { c.Attributes = attributes(session.MaxAttributes+1, 1) }),
			codeTooLarge},
		"large value": {at(func(c *fsmpb.CreateSession) {
			c.Attributes = attributes(1,
				contract.MaxAttributeBytes+1)
		}), codeTooLarge},
		"large together": {at(func(c *fsmpb.CreateSession) {
			c.Attributes = attributes(5,
				contract.DefaultAttributeBytes)
		}), codeTooLarge},
		"empty touch": {&fsmpb.Command{Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{}}},
			codeInvalid},
		"touch from nowhere": {&fsmpb.Command{Kind: &fsmpb.Command_TouchSession{
			TouchSession: &fsmpb.TouchSession{KeyHash: key, Address: id[:5]},
		}}, codeInvalid},
		"empty patch":         {patch(&fsmpb.PatchAttributes{}), codeInvalid},
		"nameless change":     {change(&fsmpb.AttributeChange{Value: []byte("1")}), codeInvalid},
		"deletes and sets":    {change(&fsmpb.AttributeChange{Name: "a", Value: []byte("1"), Delete: true}), codeInvalid},
		"long attribute name": {change(&fsmpb.AttributeChange{Name: long[:session.MaxAttributeNameBytes+1]}), codeTooLarge},
		"old version": {patch(&fsmpb.PatchAttributes{KeyHash: key, Caller: system(), IfVersion: ptr(uint64(1))}),
			codeVersion},
		"bearer may not": {patch(&fsmpb.PatchAttributes{KeyHash: key}), codeForbidden},
		"empty revoke":   {revoke(&fsmpb.RevokeSession{}), codeInvalid},
		"key and id":     {revoke(&fsmpb.RevokeSession{KeyHash: key, Id: id, Caller: system()}), codeInvalid},
		"id on no word":  {revoke(&fsmpb.RevokeSession{Id: id}), codeUnauthenticated},
		"id of nothing":  {revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(99)), Caller: system()}), codeNotFound},
		"short ids":      {revokeMany(&fsmpb.RevokeSessions{Ids: [][]byte{id[1:]}, Caller: system()}), codeInvalid},
		"many ids": {revokeMany(&fsmpb.RevokeSessions{Ids: make([][]byte, fsm.MaxRevokeIDs+1),
			Caller: system()}), codeTooLarge},
		"ids on no word":  {revokeMany(&fsmpb.RevokeSessions{Ids: [][]byte{id}}), codeUnauthenticated},
		"user on no word": {revokeUser(&fsmpb.RevokeUserSessions{User: "ann"}), codeUnauthenticated},
		"except short": {revokeUser(&fsmpb.RevokeUserSessions{User: "ann", ExceptId: id[1:], Caller: system()}),
			codeInvalid},
		"revoke without user": {revokeUser(&fsmpb.RevokeUserSessions{Caller: system()}), codeInvalid},
		"put without name":    {put(func(u *fsmpb.PutUser) { u.Name = "" }), codeInvalid},
		"put somehow":         {put(func(u *fsmpb.PutUser) { u.Mode = 0 }), codeInvalid},
		"put later mode":      {put(func(u *fsmpb.PutUser) { u.Mode = 9 }), codeInvalid},
		"put again":           {put(func(u *fsmpb.PutUser) { u.Name = "ann" }), codeExists},
		"second first admin":  {put(func(u *fsmpb.PutUser) { u.Mode = fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN }), codeExists},
		"unknown user":        {put(func(u *fsmpb.PutUser) { u.Mode = fsmpb.PutUser_MODE_UPDATE }), codeNotFound},
		"unknown user role": {put(func(u *fsmpb.PutUser) { u.Roles = &fsmpb.RoleList{Roles: []fsmpb.Role{0}} }),
			codeInvalid},
		"long password hash": {put(func(u *fsmpb.PutUser) { u.PasswordHash = ptr(long[:fsm.MaxPasswordHashBytes+1]) }),
			codeTooLarge},
		"missing policy": {put(func(u *fsmpb.PutUser) { u.Policies = &fsmpb.NameList{Names: []string{"missing"}} }),
			codeInvalid},
		"policy twice": {put(func(u *fsmpb.PutUser) {
			u.Policies = &fsmpb.NameList{Names: []string{"default",
				"default"}}
		}), codeInvalid},
		"many policies": {put(func(u *fsmpb.PutUser) {
			u.Policies = &fsmpb.NameList{Names: make([]string, contract.MaxPoliciesPerUser+1)}
		}), codeTooLarge},
		"version of nothing":  {put(func(u *fsmpb.PutUser) { u.ExpectedVersion = ptr(uint64(1)) }), codeVersion},
		"put on no word":      {put(func(u *fsmpb.PutUser) { u.Caller = nil }), codeUnauthenticated},
		"delete unknown user": {deleteUser(&fsmpb.DeleteUser{Name: "unknown", Caller: system()}), codeNotFound},
		"delete old version": {deleteUser(&fsmpb.DeleteUser{Name: "ann", ExpectedVersion: ptr(uint64(1)),
			Caller: system()}), codeVersion},
		"policy without end": {putPolicy(timers("p", 0, 0, 0)), codeInvalid},
		"policy for aeons":   {putPolicy(timers("p", 1<<60, 0, 0)), codeInvalid},
		"policy of no time":  {putPolicy(timers("p", 1, 0, 0)), codeInvalid},
		"policy backwards":   {putPolicy(timers("p", -1000, 1000, 0)), codeInvalid},
		"window over idle":   {putPolicy(timers("p", 1000, 0, 2000)), codeInvalid},
		"policy misnamed":    {putPolicy(timers("No Name", 1000, 0, 0)), codeInvalid},
		"half a policy": {putPolicy(&fsmpb.PutPolicy{Name: "p", Mode: fsmpb.PutPolicy_MODE_PUT,
			IdleMs: ptr(int64(1000)), Caller: system()}), codeInvalid},
		"merge with nothing": {putPolicy(&fsmpb.PutPolicy{Name: "p", Mode: fsmpb.PutPolicy_MODE_MERGE, Caller: system()}),
			codeNotFound},
		"policy in use": {deletePolicy(&fsmpb.DeletePolicy{Name: "default", Caller: system()}), codeConflict},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			admin := account("ann", "hash", fsmpb.Role_ROLE_ADMIN)
			l.must(putUser(admin))
			l.must(create(trustedLogin(1, "bob")))
			l.apply()
			before := snapshotOf(t, l.m)
			l.wantCode(c.command, c.want)
			// Only the index may differ.
			if after := snapshotOf(t, l.m); !bytes.Equal(withoutIndex(t, after), withoutIndex(t, before)) {
				t.Fatal("the state has changed")
			}
		})
	}
}

// Identity provider tokens are long. Each node's settings determine how large attributes may be.
func TestAttributes_UseNodeQuota(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	value := func(n int) []byte { return bytes.Repeat([]byte("x"), n) }
	set := func(quota uint32, name string, value []byte) *fsmpb.Command {
		return patch(&fsmpb.PatchAttributes{
			KeyHash: bytesOf(keyOf(1)), Caller: system(), MaxAttributesBytes: quota,
			Changes: []*fsmpb.AttributeChange{{Name: name, Value: value, Delete: value == nil}},
		})
	}
	const limit = contract.MaxAttributesBytes
	first := trustedLogin(1, "ann")
	first.Attributes = []*fsmpb.Attribute{{Name: "a", Value: value(contract.MaxAttributeBytes)}}
	l.wantCode(create(first), codeTooLarge)
	first.MaxAttributesBytes = limit
	l.must(create(first))
	l.wantCode(set(limit, "b", value(contract.MaxAttributeBytes+1)), codeTooLarge)
	l.wantCode(set(limit, "b", value(contract.MaxAttributeBytes-1)), codeTooLarge) // with the names one byte too many
	l.must(set(limit, "b", value(contract.MaxAttributeBytes-2)))
	l.wantCode(set(1<<30, "c", value(1)), codeTooLarge)

	// Under another node's lower limit, existing attributes stay and may change, but not grow.
	l.wantCode(set(0, "c", value(1)), codeTooLarge)
	l.must(set(0, "b", value(contract.MaxAttributeBytes-3)))
	over := trustedLogin(2, "ann")
	over.Replaces = bytesOf(keyOf(1))
	if got := l.must(create(over)).GetSession().Attributes; len(got) != 2 ||
		len(got[0].Value) != contract.MaxAttributeBytes {
		t.Errorf("the next login inherits %d attributes", len(got))
	}
	snapshot := snapshotOf(t, l.m)
	if !bytes.Equal(snapshotOf(t, restored(t, snapshot, fsm.Options{})), snapshot) {
		t.Error("a restored state has another snapshot")
	}
}
