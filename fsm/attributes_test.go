package fsm_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const byBearer = fsmpb.AttributesWriter_ATTRIBUTES_WRITER_BEARER

// writers is a log with the user ann, the service app (its key is 100), the policies "default" and "local", whose
// attributes services write, and "own", whose attributes the bearer may write.
type writers struct {
	*log
	ann, app uint64 // versions
}

func newWriters(t *testing.T) writers {
	w := writers{log: newLog(t, fsm.Options{})}
	own, local := timers("own", 60_000, 0, 0), timers("local", 60_000, 0, 0)
	own.AttributesWrite, local.AttributesLocal = byBearer, ptr(true)
	w.must(putPolicy(own))
	w.must(putPolicy(local))
	ann := account("ann", "$argon2id$ann", plain)
	ann.Policies = &fsmpb.NameList{Names: []string{"default", "own", "local"}}
	w.ann = w.must(putUser(ann)).GetVersion()
	w.app = w.must(putUser(account("app", "$argon2id$app", service))).GetVersion()
	w.must(create(w.login(100, "app", "default")))
	return w
}

// login is a password login.
func (w writers) login(n int, user, policy string) *fsmpb.CreateSession {
	version := w.ann
	if user == "app" {
		version = w.app
	}
	return &fsmpb.CreateSession{
		KeyHash:         bytesOf(keyOf(n)),
		Id:              bytesOf(idOf(n)),
		User:            user,
		UserVersion:     version,
		Policy:          policy,
		AttributesLocal: policy == "local",
	}
}

func attribute(name, value string) []*fsmpb.Attribute {
	return []*fsmpb.Attribute{{Name: name, Value: []byte(value)}}
}

// A policy's attributes_write applies to logins as it does to patches.
func TestAttributesWrite_AppliesToLogin(t *testing.T) {
	t.Parallel()
	role := attribute("role", `"boss"`)
	for name, c := range map[string]struct {
		user, policy string
		change       func(c *fsmpb.CreateSession)
		want         session.Code
	}{
		"none": {"ann", "default", func(*fsmpb.CreateSession) {}, codeOK},
		"by the user": {"ann", "default", func(c *fsmpb.CreateSession) { c.Attributes = role },
			codeForbidden},
		"sealed, by the user": {"ann", "default", func(c *fsmpb.CreateSession) {
			c.Attributes = attribute("role",
				string(sealedValue(1, 'r')))
		}, codeForbidden},
		"at the node, by the user": {"ann", "local", func(c *fsmpb.CreateSession) { c.WritesLocal = true },
			codeForbidden},
		"a protocol's own": {"ann", "default",
			func(c *fsmpb.CreateSession) { c.Attributes = attribute("hydrastore.x.a", "1") }, codeOK},
		"where the bearer may": {"ann", "own", func(c *fsmpb.CreateSession) { c.Attributes = role }, codeOK},
		"by a service with the password": {"ann", "default", func(c *fsmpb.CreateSession) {
			c.Attributes,
				c.Caller = role, callerKey(100, service)
		}, codeOK},
		"the same at the node": {"ann", "local", func(c *fsmpb.CreateSession) {
			c.WritesLocal, c.Caller = true,
				callerKey(100, service)
		}, codeOK},
		"by a user with another's": {"ann", "default", func(c *fsmpb.CreateSession) {
			c.Attributes,
				c.Caller = role, callerKey(1)
		}, codeForbidden},
		"by a service whose key is ended": {"ann", "default", func(c *fsmpb.CreateSession) {
			c.Attributes,
				c.Caller = role, callerKey(77, service)
		}, codeUnauthenticated},
		"by a service for itself": {"app", "default", func(c *fsmpb.CreateSession) { c.Attributes = role }, codeOK},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWriters(t)
			w.must(sealCommand(putSealKey(0)))
			old := trustedLogin(1, "ann")
			old.Attributes = attribute("role", `"guest"`)
			w.must(create(old))
			login := w.login(2, c.user, c.policy)
			login.Replaces = bytesOf(keyOf(1))
			c.change(login)
			r := w.do(create(login))
			if codeOf(r) != c.want {
				t.Fatalf("got %v %q, want %v", codeOf(r), fieldOf(r), c.want)
			}
			before, lives := w.m.SessionByKey(keyOf(1))
			isChanged := lives && string(before.Attributes[0].Value) != `"guest"`
			if lives != (c.want != codeOK) || isChanged {
				t.Errorf("the session before: lives %v with %v", lives, before.Attributes)
			}
			w.wantLive(2, c.want == codeOK)
		})
	}
}

// A login inherits attributes only if that does not raise their level of trust.
func TestAttributesWrite_LimitsCarryOver(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ from, to, want string }{
		{"default", "default", "[a hydrastore.x.a sealed]"}, {"default", "own", "[a hydrastore.x.a sealed]"},
		{"own", "own", "[a hydrastore.x.a sealed]"}, {"own", "default", "[hydrastore.x.a]"},
	} {
		w := newWriters(t)
		w.must(sealCommand(putSealKey(0)))
		first := trustedLogin(1, "ann")
		first.Policy, first.Attributes = c.from, append(attribute("a", "1"), attribute("hydrastore.x.a", "1")...)
		w.must(create(first))
		next := w.login(2, "ann", c.to)
		next.Replaces, next.CarriedDigest, next.Carried = bytesOf(keyOf(1)),
			digestInheritedAttributeBlob(), attribute(
				"sealed",
				string(sealedValue(1, 's')),
			)
		var names []string
		for _, a := range w.must(create(next)).GetSession().GetAttributes() {
			names = append(names, a.Name)
		}
		if got := fmt.Sprint(names); got != c.want {
			t.Errorf("from %s to %s: got %s, want %s", c.from, c.to, got, c.want)
		}
		w.wantLive(1, false)
	}
}

// A login whose response was lost gets its session on retry, even if the policy has since restricted attributes to
// services.
func TestAttributesWrite_AllowsRetry(t *testing.T) {
	t.Parallel()
	w := newWriters(t)
	login := w.login(1, "ann", "own")
	login.Attributes, login.Idempotency = attribute(
		"a",
		"1",
	), &fsmpb.Idempotency{
		ScopeHash: bytesOf(keyOf(8)),
		BodyHash:  bytesOf(keyOf(9)),
	}
	w.must(create(login))
	w.must(merge("own", func(c *fsmpb.PutPolicy) { c.AttributesWrite = fsmpb.AttributesWriter_ATTRIBUTES_WRITER_SERVICE }))
	login.KeyHash, login.Id = bytesOf(keyOf(2)), bytesOf(idOf(2))
	if r := w.must(create(login)); !r.Repeated || len(r.GetSession().GetAttributes()) != 1 {
		t.Errorf("got %v", r)
	}
	login.KeyHash, login.Id, login.Idempotency = bytesOf(keyOf(3)), bytesOf(idOf(3)), nil
	w.wantCode(create(login), codeForbidden)
}

// Identity provider tokens are long. Each node's settings determine how large attributes may be.
func TestAttributes_UseNodeSizeLimit(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	value := func(n int) []byte { return bytes.Repeat([]byte("x"), n) }
	set := func(sizeLimit uint32, name string, value []byte) *fsmpb.Command {
		return patch(&fsmpb.PatchAttributes{
			KeyHash: bytesOf(keyOf(1)), Caller: system(), MaxAttributesBytes: sizeLimit,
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

func TestAttributes_LargeOnesAreSharedByReadsAndChargedToWrites(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	set := func(value []byte) *fsmpb.Command {
		return patch(&fsmpb.PatchAttributes{
			KeyHash: bytesOf(keyOf(1)), Caller: system(), MaxAttributesBytes: contract.MaxAttributesBytes,
			Changes: []*fsmpb.AttributeChange{{Name: "a", Value: value}},
		})
	}
	read := func() []byte {
		r, _ := l.m.SessionByKey(keyOf(1))
		return r.Attributes[0].Value
	}
	l.must(create(trustedLogin(1, "ann")))
	for size, want := range map[int]struct {
		shared bool
		work   time.Duration
	}{16_000: {false, 0}, 60_000: {true, 210 * time.Microsecond}} {
		old := bytes.Repeat([]byte("x"), size)
		l.must(set(old))
		first, second := read(), read()
		if shared := &first[0] == &second[0]; shared != want.shared {
			t.Errorf("%d bytes: two reads share the value: %t, want %t", size, shared, want.shared)
		}
		l.mustWithExtraWork(set(bytes.Repeat([]byte("y"), size)), want.work)
		if !bytes.Equal(first, old) {
			t.Errorf("%d bytes: a write has changed the result of an earlier read", size)
		}
	}
}
