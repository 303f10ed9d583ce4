package fsm_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
)

func (l *log) sealUses(id uint32) int {
	keys, _ := l.m.SealKeys()
	for _, k := range keys {
		if k.ID == id {
			return k.Uses
		}
	}
	return -1
}

func (l *log) wantUses(id uint32, want int) {
	l.t.Helper()
	if got := l.sealUses(id); got != want {
		l.t.Fatalf("key %d seals %d values, want %d", id, got, want)
	}
}

func withSealed(n int, values ...[]byte) *fsmpb.CreateSession {
	c := trustedLogin(n, "ann")
	for i, v := range values {
		c.Attributes = append(c.Attributes, &fsmpb.Attribute{Name: fmt.Sprint("a", i), Value: v})
	}
	return c
}

func TestSealKeys_CountUses(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.wantCode(create(withSealed(1, sealedValue(1, 'x'))), codeConflict) // no such key
	l.must(sealCommand(putSealKey(0)))
	l.must(create(withSealed(1, sealedValue(1, 'x'), []byte(`"plain"`), sealedValue(1, 'y'))))
	l.wantUses(1, 2)
	l.must(patch(&fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(1)), Caller: system(), Changes: []*fsmpb.AttributeChange{
		{Name: "a0", Delete: true}, {Name: "a1", Value: sealedValue(1, 'z')}}}))
	l.wantUses(1, 2)
	l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
	l.wantUses(1, 2)
	l.must(
		patch(
			&fsmpb.PatchAttributes{
				KeyHash: bytesOf(keyOf(1)),
				Caller:  system(),
				Changes: []*fsmpb.AttributeChange{{Name: "a2", Value: []byte("1")}},
			},
		),
	)
	l.wantUses(1, 1)
	l.must(revokeKey(1))
	l.wantUses(1, 0)
}

// Resealing races with the owner's writes, and must lose.
func TestReplaceSealed_ChangesNothingElse(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(sealCommand(putSealKey(0)))
	l.must(sealCommand(putSealKey(1)))
	made := l.must(create(withSealed(1, sealedValue(1, 'x'), sealedValue(1, 'y'), []byte(`"plain"`)))).GetSession()
	l.clock += 5000
	change := func(name string, old, new []byte) *fsmpb.SealedChange {
		return &fsmpb.SealedChange{Name: name, Old: old, New: new}
	}
	done := l.must(replaceSealed(&fsmpb.ReplaceSealed{Id: bytesOf(idOf(1)), Changes: []*fsmpb.SealedChange{
		change("a0", sealedValue(1, 'x'), sealedValue(2, 'x')),
		change("a1", sealedValue(1, 'o'), sealedValue(2, 'q')), // it was changed meanwhile
		change("a2", []byte(`"plain"`), sealedValue(2, 'q')),
		change("gone", sealedValue(1, 'x'), sealedValue(2, 'q')),
	}}))
	r, _ := l.m.SessionByKey(keyOf(1))
	if done.GetCount() != 1 || r.AttributesVersion != made.AttributesVersion || r.LastUseMS != made.LastUseMs {
		t.Fatalf("changed %d, record %+v", done.GetCount(), r)
	}
	want := [][]byte{sealedValue(2, 'x'), sealedValue(1, 'y'), []byte(`"plain"`)}
	for i, a := range r.Attributes {
		if !bytes.Equal(a.Value, want[i]) {
			t.Errorf("%s is %q", a.Name, a.Value)
		}
	}
	l.wantUses(1, 1)
	l.wantUses(2, 1)
	l.must(revokeKey(1))
	l.wantCode(replaceSealed(&fsmpb.ReplaceSealed{Id: bytesOf(idOf(1))}), codeNotFound)
}

func TestSealKeys_CountIsBounded(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for id := range uint32(contract.MaxSealKeys) {
		l.must(sealCommand(putSealKey(id)))
		l.must(create(withSealed(int(id), sealedValue(id+1, 'x'))))
	}
	l.wantCode(sealCommand(putSealKey(contract.MaxSealKeys)), codeTooLarge)
	l.must(revokeKey(4))
	l.wantCode(sealCommand(putSealKey(3)), codeConflict)
	l.must(sealCommand(putSealKey(contract.MaxSealKeys)))
	l.wantUses(5, -1) // it was no longer needed
	l.wantCode(create(withSealed(99, sealedValue(5, 'x'))), codeConflict)
	for i := range contract.MaxSealHolders + 3 {
		l.must(holdSealKeys(fmt.Sprint("node-", i), 1, 2))
	}
	if h := l.m.SealKeyHolders(); len(h) != contract.MaxSealHolders || h[0].Node != "node-3" {
		t.Fatalf("%d holders from %s", len(h), h[0].Node)
	}
}

func TestSealKeys_RejectMalformed(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(sealCommand(putSealKey(0)))
	l.must(create(withSealed(1, sealedValue(1, 'x'))))
	key := func(change func(*fsmpb.PutSealKey)) *fsmpb.Command {
		c := putSealKey(1)
		change(c)
		return sealCommand(c)
	}
	replace := func(changes ...*fsmpb.SealedChange) *fsmpb.Command {
		return replaceSealed(&fsmpb.ReplaceSealed{Id: bytesOf(idOf(1)), Changes: changes})
	}
	for name, c := range map[string]*fsmpb.Command{
		"short salt":    key(func(c *fsmpb.PutSealKey) { c.Salt = c.Salt[1:] }),
		"short check":   key(func(c *fsmpb.PutSealKey) { c.Check = nil }),
		"no memory":     key(func(c *fsmpb.PutSealKey) { c.MemoryKib = 0 }),
		"no time":       key(func(c *fsmpb.PutSealKey) { c.Iterations = 0 }),
		"many lanes":    key(func(c *fsmpb.PutSealKey) { c.Parallelism = 256 }),
		"no node":       holdSealKeys("", 1),
		"key 0":         holdSealKeys("a", 0),
		"keys twice":    holdSealKeys("a", 1, 1),
		"in the clear":  replace(&fsmpb.SealedChange{Name: "a0", Old: sealedValue(1, 'x'), New: []byte("1")}),
		"unknown key":   replace(&fsmpb.SealedChange{Name: "a0", Old: sealedValue(1, 'x'), New: sealedValue(7, 'x')}),
		"nothing in it": replace(&fsmpb.SealedChange{Name: "a0", Old: sealedValue(1, 'x'), New: fsm.SealedValueHeader(1)}),
		"no id":         replaceSealed(&fsmpb.ReplaceSealed{}),
	} {
		if r := l.do(c); codeOf(r) != codeInvalid {
			t.Errorf("%s: got %v", name, r)
		}
	}
}

// Queries and replies are delivered once, even while the cluster is closed, and leave nothing in the state.
func TestSealQuery_ReachesAllNodes(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(closeCluster())
	q, a := sealQuery(), fsm.SealKeyReply{QueryID: 7, Node: "node-a", Opens: true}
	applied := l.apply(q.Command(), a.Command())
	q.AtMS = l.clock
	if len(applied.SealQueries) != 1 || !reflect.DeepEqual(applied.SealQueries[0], q) {
		t.Errorf("queries: got %+v, want %+v", applied.SealQueries, q)
	}
	if !slices.Equal(applied.SealReplies, []fsm.SealKeyReply{a}) {
		t.Errorf("replies: got %+v, want %+v", applied.SealReplies, a)
	}
	if next := l.apply(); next.SealQueries != nil || next.SealReplies != nil {
		t.Errorf("the next entry: got %+v, want no query and no reply", next)
	}
	if keys, last := l.m.SealKeys(); len(keys) != 0 || last != 0 {
		t.Errorf("the cluster knows the seal keys %+v, up to %d, want none", keys, last)
	}
}
