package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/encryption"
)

// TestABackupBringsBackWhatThereWas: the state that a random history has made is saved and restored, later, into
// another cluster, which is new or has a history of its own.
func TestABackupBringsBackWhatThereWas(t *testing.T) {
	t.Parallel()
	for seed := range seeds() {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			h := newHistory(9000 + seed)
			h.crowd = seed%3 == 0
			first := usedCluster(t, h, 300)
			file := throughFile(t, first.m)
			later := int64(h.IntN(20_000))
			for _, o := range []backup.Options{{Restart: true}, {Restart: true, Extend: true}, {Restart: true,
				DropSessions: true}} {
				second := newLog(t, fsm.Options{HashSeed: seed})
				if seed%2 == 1 {
					second = usedCluster(t, newHistory(9500+seed), 60)
				}
				second.clock = max(second.m.ClockMS(), first.m.ClockMS()) + later
				o.Origin = "backup"
				c := fill(second, file, o)
				wantRestored(t, second.m, first.m, c, o)
				second.must(c.Finish())
				if second.m.Phase() != fsm.PhaseOpen {
					t.Errorf("%+v: the cluster does not serve", o)
				}
			}
		})
	}
}

// usedCluster applies a random history and leaves a cluster that serves.
func usedCluster(t *testing.T, h *history, entries int) *log {
	t.Helper()
	l := newLog(t, fsm.Options{})
	for range entries {
		l.clock += h.advance()
		h.follow(l.m)
		noteVersions(h, l.apply(h.entry()...))
	}
	now := l.m.Moving()
	l.apply(finishFilling(now.Filling, now.Origin, uint64(now.Accounts), uint64(now.Sessions)), openCluster())
	if now.Phase == fsm.PhaseMoved {
		l.must(&fsmpb.Command{Kind: &fsmpb.Command_OpenCluster{OpenCluster: &fsmpb.OpenCluster{Force: true}}})
	}
	if l.m.Phase() != fsm.PhaseOpen {
		t.Fatalf("the cluster does not serve: %+v", l.m.Moving())
	}
	return l
}

// throughFile saves a machine and reads the file into another one, whose snapshot has the same bytes.
func throughFile(t *testing.T, m *fsm.Machine) *fsm.Machine {
	t.Helper()
	var file bytes.Buffer
	s := m.Snapshot()
	defer s.Release()
	if err := backup.Write(&file, "first", s, encryption.Keyring{}); err != nil {
		t.Fatal(err)
	}
	for range 20 { // of what the history has made, one bit is another, or the end is missing
		changed, at := bytes.Clone(file.Bytes()), rand.IntN(file.Len())
		changed[at] ^= 1 << rand.IntN(8)
		for _, damaged := range [][]byte{changed, file.Bytes()[:at]} {
			r, err := backup.NewReader(bytes.NewReader(damaged))
			if err == nil {
				err = r.Restore(fsm.New(fsm.Options{}), encryption.Keyring{})
			}
			if err == nil {
				t.Fatalf("a file of %d bytes is restored, though it was changed or cut at %d", file.Len(), at)
			}
		}
	}
	r, err := backup.NewReader(&file)
	if err != nil {
		t.Fatal(err)
	}
	read := fsm.New(fsm.Options{HashSeed: rand.Uint64()})
	if err := r.Restore(read, encryption.Keyring{}); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(snapshotOf(t, read), snapshotOf(t, m)) {
		t.Fatal("the file holds another state")
	}
	return read
}

// wantRestored compares a cluster that is filled with the one that the backup was taken from.
func wantRestored(t *testing.T, got, from *fsm.Machine, c *backup.Content, o backup.Options) {
	t.Helper()
	into, want, have := got.Moving(), exportOf(from), exportOf(got)
	later := int64(0)
	if o.Extend {
		later = into.AtMS - from.ClockMS()
	}
	living := slices.DeleteFunc(want.sessions, func(s fsm.ExportedSession) bool {
		_, ofApplication := from.Application(s.User)
		return o.DropSessions && (!ofApplication || !s.Permanent) || s.DeadlineMS != 0 && s.DeadlineMS+later <= into.AtMS
	})
	if len(have.sessions) != len(living) || c.Sessions != len(living) ||
		!o.DropSessions && c.TimedOut != len(want.sessions)-len(living) {
		t.Fatalf(
			"%+v: %d sessions, told of %d and %d timed out, want %d",
			o,
			len(have.sessions),
			c.Sessions,
			c.TimedOut,
			len(living),
		)
	}
	for i, s := range living {
		as := laterBy(s, later)
		if o.DropSessions {
			as.Attributes = nil
		}
		for _, a := range as.Attributes {
			a.Value = withKey(a.Value, into.SealOffset)
		}
		if !proto.Equal(have.sessions[i].StoredSession, as.StoredSession) {
			t.Fatalf("%+v: restored\n%v, want\n%v", o, have.sessions[i].StoredSession, as.StoredSession)
		}
		if got := have.sessions[i]; got.DeadlineMS != as.DeadlineMS || got.AbsoluteEndMS != as.AbsoluteEndMS {
			t.Fatalf(
				"%+v: ends at %d and %d, want %d and %d",
				o,
				got.DeadlineMS,
				got.AbsoluteEndMS,
				as.DeadlineMS,
				as.AbsoluteEndMS,
			)
		}
	}
	for _, u := range want.users {
		if u.Account != nil {
			u.Account.Md5Verifier = withKey(u.Account.Md5Verifier, into.SealOffset)
		}
	}
	if !slices.EqualFunc(have.users, want.users, func(a, b *fsmpb.StoredUser) bool { return proto.Equal(a, b) }) {
		t.Fatalf("%+v: restored\n%v, want\n%v", o, have.users, want.users)
	}
	if !equalMessages(have.cluster.Policies, want.cluster.Policies) ||
		!proto.Equal(have.cluster.Limits, want.cluster.Limits) {
		t.Fatalf("%+v: restored\n%+v, want\n%+v", o, have.cluster, want.cluster)
	}
	for _, p := range want.revisions {
		for _, l := range p.Lifetimes {
			l.UntilMs += later
		}
	}
	if !equalMessages(have.revisions, want.revisions) {
		t.Fatalf("%+v: earlier forms of policies are\n%+v, want\n%+v", o, have.revisions, want.revisions)
	}
}

// laterBy is a session all of whose instants are later.
func laterBy(s fsm.ExportedSession, ms int64) fsm.ExportedSession {
	add := func(instants ...*int64) {
		for _, instant := range instants {
			if *instant != 0 {
				*instant += ms
			}
		}
	}
	s.StoredSession = proto.Clone(s.StoredSession).(*fsmpb.StoredSession)
	add(&s.CreatedMs, &s.LastUseMs, &s.LastActivityMs, &s.AuthMs, &s.DeadlineMS, &s.AbsoluteEndMS)
	for _, k := range s.Retired {
		add(&k.GraceMs)
	}
	return s
}

// withKey is a value as it stands where the ids of seal keys are higher.
func withKey(value []byte, offset uint32) []byte {
	if id, sealed, ok := fsm.CutSealed(value); ok {
		return append(fsm.SealHeader(id+offset), sealed...)
	}
	return value
}
