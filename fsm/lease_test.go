package fsm_test

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

func holdLease(c *fsmpb.HoldLease) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_HoldLease{HoldLease: c}}
}

// lease uses few names, so that nodes contend.
func (h *history) lease() *fsmpb.Command {
	c := &fsmpb.HoldLease{Name: leaseNames()[h.IntN(len(leaseNames()))], LeaseMs: int64(h.IntN(5)) * 500}
	if h.chance(50) {
		c.Note = []byte(fmt.Sprint("note ", h.IntN(100)))
	}
	return holdLease(c)
}

func leaseNames() []string { return []string{"b", "a", "c", strings.Repeat("x", 65)} }

func (m *model) holdLease(c *fsmpb.HoldLease, r *fsmpb.Result) {
	l := m.leases[c.Name]
	switch {
	case len(c.Name) > 64:
		set(r, session.CodeInvalid, "")
	case l.Node != m.origin && l.ExpiryMS > m.clock:
		count(r, 0)
	default:
		l.Node, l.ExpiryMS = m.origin, m.clock+c.LeaseMs
		if c.Note != nil || l.Note == nil {
			l.Note = append([]byte{}, c.Note...)
		}
		m.leases[c.Name] = l
		count(r, 1)
	}
}

func compareLeases(t *testing.T, got *fsm.Machine, want *model) {
	t.Helper()
	for _, name := range leaseNames() {
		if l := got.Lease(name); !reflect.DeepEqual(l, want.leases[name]) {
			t.Fatalf("lease %s: %+v, want %+v", name, l, want.leases[name])
		}
	}
}

// A node holds a lease until it expires or is released. Its note is kept, also across snapshots.
func TestLease_IsExclusive(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	hold := func(node string, ms int64, note string) uint64 {
		t.Helper()
		l.origin = node
		c := &fsmpb.HoldLease{Name: "webhook", LeaseMs: ms}
		if note != "" {
			c.Note = []byte(note)
		}
		return l.apply(holdLease(c)).Batches[0].Results[0].GetCount()
	}
	want := func(node, note string) {
		t.Helper()
		l.m = restored(t, snapshotOf(t, l.m), fsm.Options{})
		if got := l.m.Lease("webhook"); got.Node != node || !bytes.Equal(got.Note, []byte(note)) {
			t.Errorf("got %+v, want %s and %q", got, node, note)
		}
	}
	if hold("a", 1000, "one") != 1 || hold("b", 1000, "two") != 0 {
		t.Error("two nodes hold the lease, or none")
	}
	want("a", "one")
	l.clock += 999
	if hold("a", 1000, "") != 1 || hold("b", 1000, "two") != 0 {
		t.Error("the lease was not renewed")
	}
	want("a", "one")
	l.clock += 1000
	if hold("b", 1000, "") != 1 {
		t.Error("the lease outlives its time")
	}
	want("b", "one")
	if hold("b", 0, "three") != 1 || hold("a", 1000, "") != 1 {
		t.Error("the lease was not given back")
	}
	want("a", "three")
}

func TestLease_CountIsBounded(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	code := func(c *fsmpb.HoldLease) session.Code {
		return session.Code(l.apply(holdLease(c)).Batches[0].Results[0].GetRejection().GetCode())
	}
	for i := range 16 {
		if got := code(&fsmpb.HoldLease{Name: fmt.Sprint(i)}); got != "" {
			t.Fatalf("lease %d: %s", i, got)
		}
	}
	for want, c := range map[*fsmpb.HoldLease]session.Code{
		{Name: "one more"}:              session.CodeTooLarge,
		{}:                              session.CodeInvalid,
		{Name: "1", LeaseMs: -1}:        session.CodeInvalid,
		{Name: "1", LeaseMs: 3_600_001}: session.CodeInvalid,
		{Name: "1", Note: bytes.Repeat([]byte{'x'}, 257)}: session.CodeInvalid,
	} {
		if got := code(want); got != c {
			t.Errorf("%v: got %q, want %q", want, got, c)
		}
	}
}
