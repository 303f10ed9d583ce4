package fsm_test

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// exported is everything that a machine exports for a migration.
type exported struct {
	cluster   *fsmpb.BeginImport
	revisions []*fsmpb.StoredRevisions
	users     []*fsmpb.StoredUser // sorted by name
	sessions  []fsm.ExportedSession
}

func newExport(snapshot []byte) (*fsm.Export, error) {
	return fsm.NewExport(func() (io.Reader, error) { return bytes.NewReader(snapshot), nil })
}

func openExport(t testing.TB, m *fsm.Machine) *fsm.Export {
	t.Helper()
	e, err := newExport(snapshotOf(t, m))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func readExport(t testing.TB, e *fsm.Export) exported {
	t.Helper()
	byName := func(a, b *fsmpb.StoredUser) int { return cmp.Compare(a.Name, b.Name) }
	out := exported{
		cluster: e.ClusterConfig(), revisions: e.PolicyRevisions(),
		users: slices.SortedFunc(e.Users(), byName), sessions: slices.Collect(e.Sessions()),
	}
	if err := e.Err(); err != nil {
		t.Fatal(err)
	}
	return out
}

func exportOf(t testing.TB, m *fsm.Machine) exported {
	t.Helper()
	return readExport(t, openExport(t, m))
}

// Not parallel: it measures the heap.
func TestExport_DoesNotLoadTheState(t *testing.T) {
	a := newShop(t, fsm.Options{})
	a.fill(sessionsOfUsers(200), 5000)
	a.fill(plainKeys(200), 5000)
	data, stateBytes := snapshotOf(t, a.m), a.m.MemoryBytes()
	before := testutil.LiveHeapBytes()
	e, err := newExport(data)
	if err != nil {
		t.Fatal(err)
	}
	if held := testutil.LiveHeapBytes() - before; held > stateBytes/10 {
		t.Errorf("the export holds %d bytes of a state of %d", held, stateBytes)
	}
	all := readExport(t, e)
	if keys := slices.Collect(e.Keys()); len(all.sessions) != 5001 || len(all.users) != 5001 || len(keys) < 5000 {
		t.Errorf("exported %d sessions, %d users and %d keys", len(all.sessions), len(all.users), len(keys))
	}
	runtime.KeepAlive(a)
}

func TestImporter_ReportsThatItsSourceFailed(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	data := snapshotOf(t, a.m)
	e, err := fsm.NewExport(func() (io.Reader, error) { return bytes.NewReader(data), nil })
	if err != nil {
		t.Fatal(err)
	}
	data = data[:len(data)/2]
	discard := func(*fsmpb.Command) error { return nil }
	if backup.NewImporter(e, backup.Options{}).Import(fsm.MigrationStatus{}, 2000, discard) == nil {
		t.Error("the import of a truncated snapshot has succeeded")
	}
}

func equalMessages[M proto.Message](a, b []M) bool {
	return slices.EqualFunc(a, b, func(x, y M) bool { return proto.Equal(x, y) })
}

// exportable reports whether the model exports a session.
func (m *model) exportable(s *modelSession) bool {
	at := m.clock
	switch m.migration.Phase {
	case fsm.PhaseRestoring:
		return true
	case fsm.PhaseClosed, fsm.PhaseMigrated:
		at = m.migration.AtMS
	}
	return !s.revoked && !s.user.disabled && at < s.deadline() && (s.parent == nil || m.exportable(s.parent))
}

func compareExports(t *testing.T, got *fsm.Machine, want *model) {
	t.Helper()
	e := exportOf(t, got)
	moved := want.of(want.exportable)
	if len(e.sessions) != len(moved) || len(e.users) != len(want.users) {
		t.Fatalf(
			"%d sessions and %d users are exported, want %d and %d",
			len(e.sessions),
			len(e.users),
			len(moved),
			len(want.users),
		)
	}
	for i, s := range moved {
		x := e.sessions[i]
		w := fsm.ExportedSession{
			StoredSession: x.StoredSession, DeadlineMS: zeroIfNever(s.publicDeadline()),
			AbsoluteEndMS: zeroIfNever(s.publicAbsoluteExpiry()),
		}
		if x != w {
			t.Fatalf("exported %+v, want %+v", x, w)
		}
		if m := s.asMoved(x.Retired); !proto.Equal(x.StoredSession, m) {
			t.Fatalf("exported\n%v, want\n%v", x.StoredSession, m)
		}
	}
	for _, u := range e.users {
		if w := want.users[u.Name].asMoved(u.Account.GetCreatedMs()); !proto.Equal(u, w) {
			t.Fatalf("exported\n%v, want\n%v", u, w)
		}
	}
	if c := e.cluster; c.Floor != want.floor || c.Version != want.version || c.LastSealKey != want.lastSealKey ||
		len(c.SealKeys) != len(want.sealKeys) ||
		len(c.Policies) != len(want.policies) ||
		c.Limits.Version != want.limitsVersion {
		t.Fatalf("exported %+v", c)
	}
}

// asMoved returns the session's export form. Only the retired keys show whether an expired key's successor has been
// erased.
func (s *modelSession) asMoved(retired []*fsmpb.RetiredKey) *fsmpb.StoredSession {
	out := &fsmpb.StoredSession{
		KeyHash: s.key[:], Id: s.id[:], User: s.user.name, Policy: s.policy.name, Number: s.number, CreatedMs: s.created,
		LastUseMs: s.lastUse, LastActivityMs: s.activity,
		AuthMs: s.auth, Permanent: s.permanent, IdleMs: s.own, WindowMs: s.ownWindow, BindAddress: s.bound,
		Roles: sortedRoles(s.roles), Methods: sortedMethods(s.methods), Confined: s.confined,
		Address: []byte(s.address), UserAgent: s.agent, AttributesVersion: s.version, Node: s.node,
		Label: s.label, SubjectHash: []byte(s.subject), SidHash: []byte(s.sid),
	}
	if s.parent != nil {
		out.Parent = s.parent.id[:]
	}
	for _, name := range slices.Sorted(maps.Keys(s.attributes)) {
		out.Attributes = append(out.Attributes, &fsmpb.Attribute{Name: name, Value: []byte(s.attributes[name])})
	}
	if v := s.value; v != nil {
		out.KeyHash = nil
		out.Value = &fsmpb.StoredValue{
			Application: v.of.name, Database: v.database, Name: []byte(v.name), AccessMs: s.accessed,
			Value: append([]byte{byte(keyspace.TypeString)}, v.text...),
		}
	}
	for i, k := range s.retired {
		moved := &fsmpb.RetiredKey{Hash: k.key[:], GraceMs: k.until, Sealed: []byte(k.sealed)}
		if i < len(retired) && retired[i].GraceMs == 0 {
			moved.GraceMs, moved.Sealed = 0, nil
		}
		out.Retired = append(out.Retired, moved)
	}
	return out
}

func (u *modelUser) asMoved(created int64) *fsmpb.StoredUser {
	out := &fsmpb.StoredUser{Name: u.name, LastNumber: u.lastNumber}
	for _, name := range slices.Sorted(maps.Keys(u.preferences)) {
		out.Preferences = append(out.Preferences, &fsmpb.Attribute{Name: name, Value: []byte(u.preferences[name])})
	}
	if u.stored {
		out.Account = &fsmpb.StoredAccount{
			PasswordHash: u.password, Md5Verifier: []byte(u.verifier), Md5Login: u.md5, Roles: sortedRoles(u.roles),
			Policies: u.policies, Disabled: u.disabled,
			CreatedMs: created, Version: u.version,
		}
		if a := u.app; a != nil {
			out.Account.Application = &fsmpb.StoredApplication{
				Settings: a.put.Settings, Salt: a.salt,
				CreatedMs: a.created, Generation: 1,
			}
		}
	}
	return out
}

// importFrom imports a machine's state into a cluster, up to but excluding the finish.
func importFrom(l *log, from *fsm.Machine, o backup.Options) *backup.Importer {
	l.t.Helper()
	c := backup.NewImporter(openExport(l.t, from), o)
	l.must(c.BeginImportCommand(l.m.RestoreGeneration()))
	if err := c.Import(l.m.MigrationStatus(), 2000, func(c *fsmpb.Command) error {
		l.must(c)
		l.clock += 100 // which changes nothing
		return nil
	}); err != nil {
		l.t.Fatal(err)
	}
	return c
}

// wantSameExport compares the exports of two clusters.
func wantSameExport(t *testing.T, got, want exported) {
	t.Helper()
	if !proto.Equal(got.cluster, want.cluster) || !equalMessages(got.revisions, want.revisions) {
		t.Fatalf("the cluster is exported as\n%v %v, want\n%v %v", got.cluster, got.revisions, want.cluster, want.revisions)
	}
	if !slices.EqualFunc(got.users, want.users, func(a, b *fsmpb.StoredUser) bool { return proto.Equal(a, b) }) {
		t.Fatalf("users are exported as\n%v, want\n%v", got.users, want.users)
	}
	if len(got.sessions) != len(want.sessions) {
		t.Fatalf("%d sessions are exported, want %d", len(got.sessions), len(want.sessions))
	}
	for i, w := range want.sessions {
		g := got.sessions[i]
		if !proto.Equal(g.StoredSession, w.StoredSession) {
			t.Fatalf("a session is exported as\n%v, want\n%v", g.StoredSession, w.StoredSession)
		}
		g.StoredSession = w.StoredSession
		if g != w {
			t.Fatalf("a session is exported as %+v, want %+v", g, w)
		}
	}
}

// A random history is migrated into a fresh cluster, which must export the same and behave like the source's model,
// apart from what is not migrated: see model.migrated.
func TestMigration_PreservesBehaviour(t *testing.T) {
	t.Parallel()
	for seed := range seeds() {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			h := newHistory(5000 + seed)
			h.crowd = seed%3 == 0
			ends := 1 + h.IntN(6)
			o := fsm.Options{RemovalsPerEntry: ends, HashSeed: seed, Self: firstNode}
			first, before := newLog(t, o), newModel(ends)
			applyAndCompare(t, h, first, before, 200)
			now := first.m.MigrationStatus()
			for _, c := range []*fsmpb.Command{finishRestore(now.RestoreNumber, now.Origin, uint64(now.Accounts),
				uint64(now.Sessions)), forceOpen(), closeCluster()} {
				first.do(c)
				before.apply(first.index, first.clock, []*fsmpb.Command{c})
			}
			if now = first.m.MigrationStatus(); now.Phase != fsm.PhaseClosed {
				t.Fatalf("not closed: %+v", now)
			}
			want := exportOf(t, first.m)
			first.clock += int64(h.IntN(20_000))
			first.apply()
			before.apply(first.index, first.clock, nil)
			wantSameExport(t, exportOf(t, first.m), want)

			second := newLog(t, o)
			second.clock = first.m.MigrationStatus().AtMS
			importFrom(second, first.m, backup.Options{Restart: true, Origin: "first"})
			wantSameExport(t, exportOf(t, second.m), want)
			second.m = restored(t, snapshotOf(t, second.m), o)
			wantSameExport(t, exportOf(t, second.m), want)
			now = second.m.MigrationStatus()
			second.must(finishImport("first", uint64(now.Accounts), uint64(now.Sessions)))
			before.banRevoked()
			after := before.migrated(first.m.MigrationStatus().AtMS)
			after.bans, after.tombstones = before.bans, before.tombstones
			maps.DeleteFunc(after.bans, func(_ modelBan, until int64) bool { return until <= first.m.ClockMS() })
			maps.DeleteFunc(after.tombstones, func(_ modelAppKey, end *modelTombstone) bool {
				end.seq = 0
				return end.until <= first.m.ClockMS()
			})
			after.clock, after.history, after.migration = second.m.ClockMS(), firstRestore+1, fsm.MigrationStatus{
				Origin:   "first",
				SealLast: want.cluster.LastSealKey,
			}
			after.index = second.index
			for n := 0; second.m.Stats().UsersWithoutAccount > usersWithoutAccountOf(after); n++ {
				second.apply()
				if n > len(want.users) {
					t.Fatal("users without account and session stay")
				}
				after.apply(second.index, second.clock, nil)
			}
			compareReads(t, h, second.m, after)
			applyAndCompare(t, h, second, after, 150)
		})
	}
}

func usersWithoutAccountOf(m *model) int { return len(m.users) - m.accounts() }

// applyAndCompare applies some entries of a history to a machine and its model, and compares them.
func applyAndCompare(t *testing.T, h *history, l *log, want *model, entries int) {
	t.Helper()
	for range entries {
		l.clock += h.advance()
		h.follow(l.m)
		commands := h.entry()
		applied := l.apply(commands...)
		noteVersions(h, applied)
		results, ended := want.apply(l.index, l.clock, commands)
		compareApplied(t, applied, commands, results, ended)
		if h.chance(20) {
			compareReads(t, h, l.m, want)
		}
	}
}

// The state of a random history is saved, and restored later into another cluster that is new or has its own history.
func TestBackup_RestoresRandomHistory(t *testing.T) {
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
				c := importFrom(second, file, o)
				wantRestored(t, second.m, first.m, c, o)
				second.must(c.FinishImportCommand())
				if second.m.MigrationPhase() != fsm.PhaseOpen {
					t.Errorf("%+v: the cluster does not serve", o)
				}
			}
		})
	}
}

// usedCluster applies a random history and leaves the cluster open.
func usedCluster(t *testing.T, h *history, entries int) *log {
	t.Helper()
	l := newLog(t, fsm.Options{})
	for range entries {
		l.clock += h.advance()
		h.follow(l.m)
		noteVersions(h, l.apply(h.entry()...))
	}
	now := l.m.MigrationStatus()
	l.apply(finishRestore(now.RestoreNumber, now.Origin, uint64(now.Accounts), uint64(now.Sessions)), openCluster())
	if now.Phase == fsm.PhaseMigrated {
		l.must(&fsmpb.Command{Kind: &fsmpb.Command_OpenCluster{OpenCluster: &fsmpb.OpenCluster{Force: true}}})
	}
	if l.m.MigrationPhase() != fsm.PhaseOpen {
		t.Fatalf("the cluster does not serve: %+v", l.m.MigrationStatus())
	}
	return l
}

// throughFile backs up a machine and restores the file into another, whose snapshot must be identical.
func throughFile(t *testing.T, m *fsm.Machine) *fsm.Machine {
	t.Helper()
	var file bytes.Buffer
	s := m.Snapshot()
	defer s.Release()
	if err := backup.Write(&file, "first", s, encryption.Keyring{}); err != nil {
		t.Fatal(err)
	}
	for range 20 { // flip one bit, or truncate
		changed, at := bytes.Clone(file.Bytes()), rand.IntN(file.Len())
		changed[at] ^= 1 << rand.IntN(8)
		for _, corrupt := range [][]byte{changed, file.Bytes()[:at]} {
			r, err := backup.NewReader(bytes.NewReader(corrupt))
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

// wantRestored compares a restored cluster with the source of the backup.
func wantRestored(t *testing.T, got, from *fsm.Machine, c *backup.Importer, o backup.Options) {
	t.Helper()
	into, want, have := got.MigrationStatus(), exportOf(t, from), exportOf(t, got)
	later := int64(0)
	if o.Extend {
		later = into.AtMS - from.ClockMS()
	}
	active := slices.DeleteFunc(want.sessions, func(s fsm.ExportedSession) bool {
		_, ofApplication := from.Application(s.User)
		isDropped := o.DropSessions && (!ofApplication || !s.Permanent)
		hasExpired := s.DeadlineMS != 0 && s.DeadlineMS+later <= into.AtMS
		return isDropped || hasExpired
	})
	miscountsExpired := !o.DropSessions && c.TimedOut != len(want.sessions)-len(active)
	if len(have.sessions) != len(active) || c.Sessions != len(active) || miscountsExpired {
		t.Fatalf(
			"%+v: %d sessions, reported %d and %d timed out, want %d",
			o,
			len(have.sessions),
			c.Sessions,
			c.TimedOut,
			len(active),
		)
	}
	for i, s := range active {
		as := shiftedBy(s, later)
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

// shiftedBy returns s with all timestamps shifted.
func shiftedBy(s fsm.ExportedSession, ms int64) fsm.ExportedSession {
	add := func(instants ...*int64) {
		for _, timestamp := range instants {
			if *timestamp != 0 {
				*timestamp += ms
			}
		}
	}
	s.StoredSession = proto.Clone(s.StoredSession).(*fsmpb.StoredSession)
	add(&s.CreatedMs, &s.LastUseMs, &s.LastActivityMs, &s.AuthMs, &s.DeadlineMS, &s.AbsoluteEndMS)
	for _, k := range s.Retired {
		add(&k.GraceMs)
	}
	if s.Value.GetAccessMs() != 0 {
		s.Value.AccessMs += ms
	}
	return s
}

// withKey adds offset to the seal key id of a value.
func withKey(value []byte, offset uint32) []byte {
	if id, sealed, ok := fsm.SplitSealedValue(value); ok {
		return append(fsm.SealedValueHeader(id+offset), sealed...)
	}
	return value
}
