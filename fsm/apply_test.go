package fsm_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// A history gives the same snapshot whether applied whole or restored from a snapshot at any point, for any hash seed.
func TestReplay_IsDeterministicFromAnySnapshot(t *testing.T) {
	t.Parallel()
	const entries = 120
	for seed := range uint64(testutil.Count(2, 6)) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			whole := newLog(t, fsm.Options{RemovalsPerEntry: 2, HashSeed: 1})
			h := newHistory(seed)
			cuts := [][]byte{snapshotOf(t, whole.m)}
			first := whole.index
			for range entries {
				whole.clock += h.advance()
				noteVersions(h, whole.apply(h.entry()...))
				cuts = append(cuts, snapshotOf(t, whole.m))
			}
			for cut, snapshot := range cuts {
				m := restored(t, snapshot, fsm.Options{RemovalsPerEntry: 2, HashSeed: seed * 77})
				for i := cut; i < entries; i++ {
					if _, err := m.Apply(first+uint64(i)+1, term, whole.entries[i]); err != nil {
						t.Fatal(err)
					}
					if (i == cut || i == entries-1 || h.chance(10)) && !bytes.Equal(snapshotOf(t, m), cuts[i+1]) {
						t.Fatalf("cut at %d: the state differs after entry %d", cut, i)
					}
				}
			}
		})
	}
}

// noteVersions passes the last assigned version to the history.
func noteVersions(h *history, applied *fsm.ApplyResult) {
	for _, b := range applied.Batches {
		for _, r := range b.Results {
			if a := r.GetAttempt(); a != nil {
				h.attempts = append(h.attempts[max(0, len(h.attempts)-20):], a)
			}
			if v := r.GetVersion(); int(v) == h.sealKeys+1 {
				h.sealKeys++ // it may be another kind of version, but an unknown key is useful too
			}
			if v := r.GetVersion(); v != 0 {
				h.last = v
			}
			if s := r.GetSession(); s != nil && h.chance(30) {
				h.last = s.AttributesVersion
			}
		}
	}
}

// Whether results are awaited affects only their payload.
func TestAwaited_AffectsOnlyPayload(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			result := newLog(t, fsm.Options{})
			quiet := fsm.New(fsm.Options{Awaited: func(of uint64, _ string, _ uint64) bool {
				if of != term {
					t.Errorf("called with term %d, want %d", of, term)
				}
				return false
			}})
			h := newHistory(seed)
			sessions := 0
			for range 200 {
				result.clock += h.advance()
				want := result.apply(h.entry()...)
				noteVersions(h, want)
				got, err := quiet.Apply(result.index, term, result.entries[len(result.entries)-1])
				if err != nil {
					t.Fatal(err)
				}
				for b := range want.Batches {
					for i, w := range want.Batches[b].Results {
						g := got.Batches[b].Results[i]
						if codeOf(g) != codeOf(w) || fieldOf(g) != fieldOf(w) || g.GetCount() != w.GetCount() ||
							g.GetVersion() != w.GetVersion() {
							t.Fatalf("entry %d, command %d: %v, want %v", result.index, i, g, w)
						}
						if g.GetSession() != nil {
							t.Fatalf("entry %d, command %d: session payload in an unawaited batch: %v", result.index, i, g)
						}
						if w.GetSession() != nil {
							sessions++
						}
					}
				}
			}
			if sessions == 0 {
				t.Error("the history has no result with a session: this test shows nothing")
			}
			if !bytes.Equal(snapshotOf(t, quiet), snapshotOf(t, result.m)) {
				t.Error("the states differ")
			}
		})
	}
}

// Options.Removed is called for every removed session, whatever the cause, and for no other.
func TestRemoved_ReportsEveryRemoval(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Count(3, 10)) {
		recorded, causes := map[session.ID]bool{}, map[fsm.SessionEndCause]int{}
		l, h := newLog(t,
			fsm.Options{RemovalsPerEntry: 2, Self: firstNode, Removed: func(id session.ID, cause fsm.SessionEndCause) {
				causes[cause]++
				if !recorded[id] {
					t.Errorf("seed %d: a session that is not there has gone", seed)
				}
				delete(recorded, id)
			}}), newHistory(seed)
		purged := 0
		for range 1500 {
			l.clock += h.advance()
			for _, command := range h.entry() {
				if c := command.GetCreateSession(); c != nil && len(c.Id) == len(session.ID{}) {
					// Record the id before knowing whether the session is created. The history reuses ids: the earlier session may be
					// removed in the entry that creates the new one.
					id := session.ID(c.Id)
					was := recorded[id]
					recorded[id] = true
					switch r := l.do(command); {
					case r.GetSession() != nil && !r.Repeated:
						recorded[id] = true
					case !was:
						delete(recorded, id)
					}
					continue
				}
				made := candidateIDs(command, recorded)
				before := len(recorded)
				l.do(command)
				purged += before - len(recorded)
				for _, id := range made {
					if _, there := l.m.SessionByID(id); !there {
						delete(recorded, id)
					}
				}
			}
			if st := l.m.Stats(); st.Sessions != len(recorded) {
				t.Fatalf("seed %d: %d sessions are recorded, %d have not gone", seed, st.Sessions, len(recorded))
			}
		}
		if purged == 0 {
			t.Errorf("seed %d: none has gone", seed)
		}
		if causes[fsm.CauseLogout] == 0 || causes[fsm.CauseIdle] == 0 || causes[0] > 0 {
			t.Errorf("seed %d: the causes are %v; want logouts and timeouts among them", seed, causes)
		}
	}
}

// candidateIDs records and returns the ids of the application or delegated sessions that a command may create, since
// the same command may remove one. The caller checks afterwards which exist.
func candidateIDs(command *fsmpb.Command, recorded map[session.ID]bool) (made []session.ID) {
	ids := [][]byte{command.GetPutApplication().GetKey().GetId(), command.GetDelegateSession().GetId()}
	for _, tx := range command.GetTransact().GetTransactions() {
		ids = append(ids, bytesOf(firstID(tx)))
	}
	for _, b := range ids {
		if len(b) == len(session.ID{}) && !recorded[session.ID(b)] {
			recorded[session.ID(b)] = true
			made = append(made, session.ID(b))
		}
	}
	return made
}

func TestApply_IgnoresOtherEpoch(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	data := encode(t, start+3600_000, revokeKey(1), create(trustedLogin(2, "bob")))
	applied, err := l.m.Apply(l.index+1, term+1, data)
	if err != nil || !applied.Ignored || applied.Batches != nil || applied.ClockMS != start {
		t.Fatalf("got %+v, %v", applied, err)
	}
	if _, ok := l.m.SessionByKey(keyOf(1)); !ok {
		t.Fatal("it was applied")
	}
	if _, ok := l.m.SessionByKey(keyOf(2)); ok || l.m.ClockMS() != start || l.m.Index() != l.index+1 {
		t.Fatalf("it was applied: clock %d, index %d", l.m.ClockMS(), l.m.Index())
	}
	if _, err := l.m.Apply(l.index+1, term, data); err == nil {
		t.Fatal("an index was applied twice")
	}
}

func TestApply_ClockIsMonotonic(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.apply()
	l.clock -= 10_000
	if applied := l.apply(); applied.ClockMS != start || l.m.ClockMS() != start {
		t.Fatalf("the clock is %d", applied.ClockMS)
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
		"policy without end": {putPolicy(timers("default", 0, 0, 0)), codeInvalid},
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

// A second slow read between two slices would make Apply wait again.
func TestApply_WaitsOnceForSlowReads(t *testing.T) {
	t.Parallel()
	const sessions = 100
	var (
		clock, removed atomic.Int64
		reads          sync.WaitGroup
		l              *log
		onRead         = func() {}
		onClock        = func() {}
	)
	l = newLog(t, fsm.Options{
		Self: func() string {
			onRead()
			return ""
		},
		Now: func() time.Time {
			defer onClock()
			return time.UnixMilli(clock.Load())
		},
		Removed: func(session.ID, fsm.SessionEndCause) {
			removed.Add(1)
			reads.Go(func() {
				l.m.Index()
				if n := removed.Load(); n != sessions {
					t.Errorf("a read ran after %d of %d removals", n, sessions)
				}
			})
			runtime.Gosched()
		},
	})
	l.must(putPolicy(timers("default", 1000, 1000, 0)))
	for n := range sessions {
		l.must(create(trustedLogin(n, fmt.Sprint("user", n))))
	}
	reading, awaited := make(chan struct{}), make(chan struct{})
	onRead = func() {
		close(reading)
		<-awaited
	}
	onClock = sync.OnceFunc(func() {
		clock.Add(time.Second.Milliseconds())
		close(awaited)
	})
	reads.Go(func() { l.m.SessionByKey(keyOf(0)) })
	<-reading
	l.clock += 1000
	if ended := l.apply().Ended; len(ended) != sessions {
		t.Errorf("got %d removals, want %d", len(ended), sessions)
	}
	reads.Wait()
}
