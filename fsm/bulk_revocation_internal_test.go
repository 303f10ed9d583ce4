package fsm

import (
	"encoding/binary"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// invalidSlot belongs to no session, so following a link to it panics.
const invalidSlot = 1<<31 - 1

// crowd makes a user with many sessions, far more than one entry ends.
func crowd(t *testing.T, sessions int) *Machine {
	t.Helper()
	m := New(Options{})
	hash := "hash"
	do(t, m, &fsmpb.Command{Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{
		Name: "ann", Mode: fsmpb.PutUser_MODE_CREATE, PasswordHash: &hash, Caller: &fsmpb.Caller{System: true}}}})
	for first := 0; first < sessions; first += 1000 {
		var commands []*fsmpb.Command
		for n := first; n < first+1000; n++ {
			var key session.KeyHash
			var id session.ID
			binary.BigEndian.PutUint64(key[:], uint64(n)*0x9e3779b97f4a7c15)
			copy(id[:], key[:])
			binary.BigEndian.PutUint64(id[8:], (uint64(n)+1)*0xbf58476d1ce4e5b9)
			commands = append(commands, &fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: &fsmpb.CreateSession{
				KeyHash: key[:], Id: id[:], User: "ann", Trusted: true, Caller: &fsmpb.Caller{System: true}}}})
		}
		do(t, m, commands...)
	}
	return m
}

func do(t *testing.T, m *Machine, commands ...*fsmpb.Command) *ApplyResult {
	t.Helper()
	data, err := (&fsmpb.Entry{FormatLevel: 1, Epoch: 1, ClockMs: 1_700_000_000_000,
		Batches: []*fsmpb.Batch{{Commands: commands}}}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	applied, err := m.Apply(m.Index()+1, 1, data)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range applied.Batches[0].Results {
		if r.Rejection != nil {
			t.Fatalf("got %v", r)
		}
	}
	return applied
}

// trap breaks the links of a user's sessions that a bounded operation never reaches: in the ring after the first ones,
// and in the treap except along its edges.
func trap(m *Machine, user string, first int) {
	s := stateOf(m)
	links := s.users.links.At(s.users.find(user))
	edge := map[sessionSlot]bool{}
	for n := *links.treapRoot(false); n != 0; n = s.sessions.treap(ofUser).mutableNode(n).left {
		edge[n] = true
	}
	for n := *links.treapRoot(false); n != 0; n = s.sessions.treap(ofUser).mutableNode(n).right {
		edge[n] = true
	}
	for n := sessionSlot(1); n < s.sessions.recs.Len; n++ {
		k := s.sessions.treap(ofUser).mutableNode(n)
		if !edge[n] {
			k.left, k.right = invalidSlot, invalidSlot
		}
	}
	at := *links.ringHead(false)
	for range first {
		at = s.sessions.nextInRing(at, ofUser)
	}
	s.sessions.ensureSiblingLinks(at, ofUser).next = invalidSlot
}

// touched counts the chunks of session records that were written since a snapshot began.
func touched(m *Machine) int {
	return stateOf(m).sessions.recs.CountChunksCopiedSince(stateOf(m).SnapshotGen)
}

// The revoking entry reads few sessions and writes none. Each later entry reads only those it removes.
func TestRevokeUser_DoesBoundedWork(t *testing.T) {
	t.Parallel()
	const sessions, scanned = 20_000, 3 * DefaultRemovalsPerEntry
	by := &fsmpb.Caller{System: true}
	disabled, password := true, "another hash"
	for name, command := range map[string]*fsmpb.Command{
		"disabled": {Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE,
			Disabled: &disabled, Caller: by}}},
		"password": {Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE,
			PasswordHash: &password, Caller: by}}},
		"deleted": {Kind: &fsmpb.Command_DeleteUser{DeleteUser: &fsmpb.DeleteUser{Name: "ann", Caller: by}}},
		"revoked": {Kind: &fsmpb.Command_RevokeUserSessions{RevokeUserSessions: &fsmpb.RevokeUserSessions{User: "ann",
			Caller: by}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := crowd(t, sessions)
			trap(m, "ann", scanned)
			defer m.Snapshot().Release()
			if applied := do(t, m, command); len(applied.Ended) > 0 || touched(m) > 0 {
				t.Errorf("ended %d, wrote to %d chunks of sessions", len(applied.Ended), touched(m))
			}
			if stateOf(m).sessions.revoked != sessions || stateOf(m).sessions.live != 0 {
				t.Errorf("%d are revoked and %d live, of %d",
					stateOf(m).sessions.revoked, stateOf(m).sessions.live, sessions)
			}
			for entry := 1; entry <= 2; entry++ {
				applied := do(t, m)
				if len(applied.Ended) != DefaultRemovalsPerEntry || touched(m) > entry*DefaultRemovalsPerEntry {
					t.Errorf("entry %d ended %d and wrote to %d chunks", entry, len(applied.Ended), touched(m))
				}
			}
			if n := m.Stats().Sessions; n != sessions-2*DefaultRemovalsPerEntry {
				t.Errorf("%d are left", n)
			}
		})
	}
}
