package fsm_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Importing the same origin again would undo all logouts since.
func TestImport_RejectsRepeatAfterServing(t *testing.T) {
	t.Parallel()
	l := restoringLog(t, fsm.Options{})
	l.must(sessionsOf(importedSessionOfAnn(1)))
	l.must(finishImport("source", 0, 1))
	second := smallImport("source")
	second.Restart, second.History = true, l.m.RestoreGeneration()
	wantRejection(l, beginImport(second), session.CodeExists, "origin")
}

// After an aborted import, the cluster serves like a new one.
func TestImport_Abort(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(sealCommand(putSealKey(0)))
	c := smallImport("source")
	key := putSealKey(1)
	c.SealKeys, c.LastSealKey = []*fsmpb.StoredSealKey{
		{Id: 2, Salt: key.Salt, MemoryKib: 64, Iterations: 3, Parallelism: 4, Check: key.Check},
	}, 2
	c.Limits = &fsmpb.StoredLimits{MaxSessions: 5, Version: 7}
	c.Policies = append(c.Policies, &fsmpb.StoredPolicy{Policy: proto.Clone(c.Policies[0].Policy).(*fsmpb.PutPolicy)})
	c.Policies[1].Policy.Name = "web"
	l.must(beginImport(c))
	l.must(
		importUsers(&fsmpb.ImportUsers{Origin: "source", Users: []*fsmpb.StoredUser{{Name: "ann", LastNumber: 10_000}}}))
	l.must(sessionsOf(importedSessionOfAnn(1)))
	wantRejection(l, openCluster(), codeConflict, "restoring")
	history := l.m.RestoreGeneration()
	l.must(forceOpen())

	keys, _ := l.m.SealKeys()
	st := l.m.Stats()
	if len(keys) != 1 || keys[0].ID != 1 || st.Sessions+st.Users+st.UsersWithoutAccount != 0 || st.Policies != 1 ||
		l.m.Limits().MaxSessions != 0 {
		t.Errorf("seal keys %v, %+v, limits %+v", keys, st, l.m.Limits())
	}
	if now := l.m.MigrationStatus(); now != (fsm.MigrationStatus{}) || l.m.RestoreGeneration() != history+1 {
		t.Errorf("%+v in history %d after %d", now, l.m.RestoreGeneration(), history)
	}
	wantRejection(l, sessionsOf(importedSessionOfAnn(1)), codeConflict, "open") // belongs to the aborted import
	snapshot := snapshotOf(t, l.m)
	if !bytes.Equal(snapshotOf(t, restored(t, snapshot, fsm.Options{})), snapshot) {
		t.Error("the restored state is another")
	}
	l.must(create(trustedLogin(1, "bob")))
}

func TestBeginImport_Validates(t *testing.T) {
	t.Parallel()
	key := putSealKey(0)
	seal := func(id uint32) *fsmpb.StoredSealKey {
		return &fsmpb.StoredSealKey{Id: id, Salt: key.Salt, MemoryKib: 64, Iterations: 3, Parallelism: 4, Check: key.Check}
	}
	seals := func(n uint32) (keys []*fsmpb.StoredSealKey) {
		for id := range n {
			keys = append(keys, seal(id+1))
		}
		return keys
	}
	codeOf := func(change func(*fsmpb.BeginImport)) *fsmpb.Command {
		c := smallImport("source")
		change(c)
		return beginImport(c)
	}
	for name, c := range map[string]struct {
		command *fsmpb.Command
		code    session.Code
		field   string
	}{
		"least": {codeOf(func(*fsmpb.BeginImport) {}), codeOK, ""},
		"longest origin": {codeOf(func(c *fsmpb.BeginImport) { c.Origin = strings.Repeat("o", fsm.MaxOriginBytes) }),
			codeOK, ""},
		"longer origin": {codeOf(func(c *fsmpb.BeginImport) {
			c.Origin = strings.Repeat("o",
				fsm.MaxOriginBytes+1)
		}), codeInvalid, "origin"},
		"no origin": {codeOf(func(c *fsmpb.BeginImport) { c.Origin = "" }), codeInvalid, "origin"},
		"no default": {codeOf(func(c *fsmpb.BeginImport) { c.Policies[0].Policy.Name = "web" }), codeInvalid,
			"policies"},
		"a policy twice": {codeOf(func(c *fsmpb.BeginImport) { c.Policies = append(c.Policies, c.Policies[0]) }),
			codeInvalid, "policies"},
		"no policy in one": {codeOf(func(c *fsmpb.BeginImport) {
			c.Policies = append(c.Policies,
				&fsmpb.StoredPolicy{})
		}), codeInvalid, "policies"},
		"caller": {codeOf(func(c *fsmpb.BeginImport) { c.Policies[0].Policy.Caller = system() }),
			codeInvalid, "policies"},
		"a policy's version": {codeOf(func(c *fsmpb.BeginImport) { c.Policies[0].Version = 101 }), codeInvalid,
			"policies"},
		"impossible policy": {codeOf(func(c *fsmpb.BeginImport) { c.Policies[0].Policy.IdleMs = ptr(int64(1)) }),
			codeInvalid, "idle_timeout_s"},
		"highest version": {codeOf(func(c *fsmpb.BeginImport) { c.Version, c.Floor = 1<<60, 1<<60 }), codeOK, ""},
		"higher version":  {codeOf(func(c *fsmpb.BeginImport) { c.Version = 1<<60 + 1 }), codeInvalid, "version"},
		"higher floor":    {codeOf(func(c *fsmpb.BeginImport) { c.Floor = 1<<60 + 1 }), codeInvalid, "version"},
		"limits' version": {codeOf(func(c *fsmpb.BeginImport) { c.Limits = &fsmpb.StoredLimits{Version: 101} }),
			codeInvalid, "limits"},
		"impossible limits": {codeOf(func(c *fsmpb.BeginImport) { c.Limits = &fsmpb.StoredLimits{OnLimit: 9} }),
			codeInvalid, "limits"},
		"another history": {codeOf(func(c *fsmpb.BeginImport) { c.History = 2 }), codeConflict, "history"},
		"most seal keys": {codeOf(func(c *fsmpb.BeginImport) { c.SealKeys, c.LastSealKey = seals(16), 16 }), codeOK,
			""},
		"more seal keys": {codeOf(func(c *fsmpb.BeginImport) { c.SealKeys, c.LastSealKey = seals(17), 17 }),
			codeTooLarge, "seal_keys"},
		"a key beyond the last": {codeOf(func(c *fsmpb.BeginImport) { c.SealKeys = seals(1) }), codeInvalid, "seal_keys"},
		"a key of no number": {codeOf(func(c *fsmpb.BeginImport) { c.SealKeys = []*fsmpb.StoredSealKey{seal(0)} }),
			codeInvalid, "seal_keys"},
		"a key twice": {codeOf(func(c *fsmpb.BeginImport) {
			c.SealKeys, c.LastSealKey = append(seals(1), seal(1)),
				2
		}), codeInvalid, "seal_keys"},
		"half a key": {codeOf(func(c *fsmpb.BeginImport) {
			c.SealKeys,
				c.LastSealKey = []*fsmpb.StoredSealKey{{Id: 1}}, 1
		}), codeInvalid, "seal_keys"},
		"ids run out": {codeOf(func(c *fsmpb.BeginImport) { c.LastSealKey = 1<<32 - 1 }), codeTooLarge,
			"seal_keys"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(sealCommand(putSealKey(0))) // a node's own
			if c.code != codeOK {
				wantRejection(l, c.command, c.code, c.field)
				return
			}
			if r, now := l.must(c.command), l.m.MigrationStatus(); r.GetImportId() != firstRestore ||
				now.RestoreNumber != firstRestore ||
				now.AtMS != l.clock {
				t.Errorf("begun: %v, %+v; want number %d at %d", r, now, firstRestore, l.clock)
			}
			restored(t, snapshotOf(t, l.m), fsm.Options{})
			keys, _ := l.m.SealKeys()
			moved := len(c.command.GetBeginImport().SealKeys)
			if own := min(1, contract.MaxSealKeys-moved); len(keys) != moved+own {
				t.Errorf("%d seal keys are known, %d were moved", len(keys), moved)
			}
		})
	}
}

// Only an open, empty cluster accepts an import, and only once per origin.
func TestBeginImport_Preconditions(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	begin := func(origin string) *fsmpb.Command { return beginImport(smallImport(origin)) }
	l.must(create(trustedLogin(1, "bob")))
	wantRejection(l, begin("source"), codeConflict, "sessions")
	l.must(putUser(account("ann", "$hash")))
	wantRejection(l, begin("source"), codeConflict, "users")
	l.must(deleteUser(&fsmpb.DeleteUser{Name: "ann", Caller: system()}))
	if r := l.apply(revokeUser(&fsmpb.RevokeUserSessions{User: "bob", Caller: system()}),
		begin("source")).Batches[0].Results[1]; fieldOf(
		r,
	) != "sessions" {
		t.Errorf("with a session that has ended and is not removed yet: got %v %q", codeOf(r), fieldOf(r))
	}
	l.apply()
	l.must(closeCluster())
	again := smallImport("source")
	again.Restart = true
	wantRejection(l, begin("source"), codeConflict, "closed")
	wantRejection(l, beginImport(again), codeConflict, "closed")
	wantRejection(l, sessionsOf(importedSessionOfAnn(1)), codeConflict, "closed")
	l.must(openCluster())
	wantRejection(l, sessionsOf(importedSessionOfAnn(1)), codeConflict, "open")
	l.must(begin("source"))
	wantRejection(l, begin("source"), codeConflict, "history") // a duplicate of the same command
	begin = func(origin string) *fsmpb.Command {
		c := smallImport(origin)
		c.History = l.m.RestoreGeneration()
		return beginImport(c)
	}
	wantRejection(l, begin("another"), codeConflict, "origin")
	wantRejection(l, closeCluster(), codeConflict, "restoring")
	wantRejection(l, openCluster(), codeConflict, "restoring")
	wantRejection(l, finishImport("another", 0, 0), codeConflict, "origin")
	wantRejection(l, finishImport("source", 1, 0), codeConflict, "users")
	wantRejection(l, finishImport("source", 0, 1), codeConflict, "sessions")
	history := l.m.RestoreGeneration()
	l.must(finishImport("source", 0, 0))
	if now := l.m.MigrationStatus(); now != (fsm.MigrationStatus{CloseNumber: 1, Origin: "source", SealLast: 0}) ||
		l.m.RestoreGeneration() != history+1 {
		t.Errorf("%+v in history %d, want to be open in %d", now, l.m.RestoreGeneration(), history+1)
	}
	wantRejection(l, begin("source"), session.CodeExists, "origin")
	wantRejection(l, finishImport("source", 0, 0), session.CodeExists, "origin")
	l.must(begin("another"))
}

// A restart discards the imported data at once, and reuses no counter value.
func TestImport_Restart(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(sealCommand(putSealKey(0)))
	first := smallImport("source")
	first.SealKeys, first.LastSealKey = []*fsmpb.StoredSealKey{
		{Id: 2, Salt: make([]byte, 16), MemoryKib: 64, Iterations: 3, Parallelism: 4, Check: make([]byte, 16)},
	}, 2
	l.must(beginImport(first))
	if now := l.m.MigrationStatus(); now.SealOffset != 1 {
		t.Fatalf("seal keys are moved by %d, want 1", now.SealOffset)
	}
	l.must(importUsers(&fsmpb.ImportUsers{Origin: "source", Users: []*fsmpb.StoredUser{{Name: "ann", LastNumber: 50}}}))
	sealing := importedSessionOfAnn(7)
	sealing.Attributes = []*fsmpb.Attribute{{Name: "token", Value: sealedValue(3, 't')}}
	l.must(sessionsOf(sealing))
	l.must(sealCommand(putSealKey(3))) // of a node, meanwhile
	running := l.m.Snapshot()
	defer running.Release()
	want := snapshotOf(t, l.m)
	late := []*fsmpb.Command{
		importRevisions(&fsmpb.ImportRevisions{Origin: "source"}),
		importUsers(&fsmpb.ImportUsers{Origin: "source"}), sessionsOf(importedSessionOfAnn(8)), finishImport("source", 0, 1),
		beginImport(first),
	}
	first = proto.Clone(first).(*fsmpb.BeginImport)
	first.History = firstRestore
	l.clock += 1000
	if restoreNumber := l.must(beginImport(first)).GetImportId(); restoreNumber != firstRestore+1 {
		t.Errorf("restarted as %d, want %d", restoreNumber, firstRestore+1)
	}
	for _, c := range late {
		wantRejection(l, c, codeConflict, "history")
	}
	now := l.m.MigrationStatus()
	if now.Sessions != 0 || now.SealOffset != 4 || now.AtMS != l.clock {
		t.Errorf("restarted: %+v", now)
	}
	keys, last := l.m.SealKeys()
	var ids []uint32
	for _, k := range keys {
		ids = append(ids, k.ID)
	}
	if last != 6 || !slices.Equal(ids, []uint32{1, 4, 6}) {
		t.Errorf("seal keys %v, last %d: want those of nodes, and the moved one again, with another id", ids, last)
	}
	if st := l.m.Stats(); st.Sessions != 0 || st.Users+st.UsersWithoutAccount != 0 || st.BlobBytes != 0 {
		t.Errorf("left: %+v", st)
	}
	l.must(
		importUsers(
			&fsmpb.ImportUsers{
				Origin:   "source",
				ImportId: firstRestore + 1,
				Users:    []*fsmpb.StoredUser{{Name: "ann", LastNumber: 50}},
			},
		),
	)
	before := l.m.LastSessionSeq()
	sealing.Attributes[0].Value = sealedValue(6, 't')
	l.must(
		importSessions(
			&fsmpb.ImportSessions{Origin: "source", ImportId: firstRestore + 1, Sessions: []*fsmpb.StoredSession{sealing}},
		),
	)
	if l.m.LastSessionSeq() != before+1 || before != 1 {
		t.Errorf("the sequence numbers go on from %d to %d", before, l.m.LastSessionSeq())
	}
	var got bytes.Buffer
	if _, err := running.WriteTo(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the snapshot that ran meanwhile has changed (%v)", err)
	}
}

// With Restart, existing data does not prevent the import, and none of it remains.
func TestImport_ReplacesOpenCluster(t *testing.T) {
	t.Parallel()
	m := restored(t, sample(t), fsm.Options{RemovalsPerEntry: 1, Events: true})
	l := &log{t: t, m: m, index: m.Index(), clock: m.ClockMS()}
	if m.MigrationStatus().Phase != fsm.PhaseOpen || m.Stats().Sessions == 0 || m.Stats().PendingPurges == 0 ||
		m.Stats().GraceSessions == 0 {
		t.Fatalf("the sample has too little: %+v", m.Stats())
	}
	before, history, seq := m.Stats(), m.RestoreGeneration(), m.LastSessionSeq()
	version := exportOf(t, m).cluster.Version
	c := smallImport("source")
	c.History = history
	l.wantCode(beginImport(proto.Clone(c).(*fsmpb.BeginImport)), codeConflict)
	c.Restart = true
	accounts, sessions := m.MigrationStatus().Accounts, m.MigrationStatus().Sessions
	applied := l.apply(beginImport(c))
	if !applied.Emptied || codeOf(applied.Batches[0].Results[0]) != codeOK {
		t.Fatalf("begun: %v, emptied %v", applied.Batches[0].Results[0], applied.Emptied)
	}
	began := applied.Events[slices.IndexFunc(applied.Events,
		func(e fsm.Event) bool { return e.Kind == fsm.EventImportBegun })]
	ended := len(applied.Ended)
	if began.Users != uint64(accounts) || began.Count != uint64(sessions-ended) {
		t.Errorf(
			"the event reports %d users and %d sessions, want %d and %d",
			began.Users,
			began.Count,
			accounts,
			sessions-ended,
		)
	}
	st := m.Stats()
	if st.Sessions+st.Users+st.UsersWithoutAccount+st.Addresses+st.PendingPurges+st.RetiredKeys+st.GraceSessions != 0 ||
		st.BlobBytes != 0 ||
		st.Policies != 1 {
		t.Errorf("left: %+v", st)
	}
	if st.AttemptCounters != before.AttemptCounters || m.LastSessionSeq() != seq ||
		exportOf(t, m).cluster.Version < version {
		t.Errorf("%d counters of %d, sequence number %d of %d", st.AttemptCounters, before.AttemptCounters,
			m.LastSessionSeq(), seq)
	}
	snapshot := snapshotOf(t, m)
	if !bytes.Equal(snapshotOf(t, restored(t, snapshot, fsm.Options{})), snapshot) {
		t.Error("the restored state is another")
	}
	l.must(
		importUsers(
			&fsmpb.ImportUsers{
				Origin: "source", ImportId: history + 1, Users: []*fsmpb.StoredUser{{Name: "ann", LastNumber: 5}},
			},
		),
	)
	if l.apply().Emptied {
		t.Error("emptied again")
	}
	active := importedSessionOfAnn(1)
	active.LastUseMs, active.LastActivityMs = l.clock, l.clock
	l.must(
		importSessions(&fsmpb.ImportSessions{Origin: "source", ImportId: history + 1,
			Sessions: []*fsmpb.StoredSession{active}}),
	)
	l.must(finishRestore(history+1, "source", 0, 1))
	if m.RestoreGeneration() != history+2 {
		t.Errorf("history %d after %d", m.RestoreGeneration(), history)
	}
	l.must(touch(1))
}

// Values sealed with a so far unused imported key may still arrive, so a node's new key must not evict it.
func TestImport_KeepsUnusedSealKeys(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	c := smallImport("source")
	for id := range uint32(contract.MaxSealKeys) {
		key := putSealKey(id)
		c.SealKeys = append(
			c.SealKeys,
			&fsmpb.StoredSealKey{Id: id + 1, Salt: key.Salt, MemoryKib: 64, Iterations: 3, Parallelism: 4, Check: key.Check},
		)
	}
	c.LastSealKey = contract.MaxSealKeys
	l.must(beginImport(c))
	wantRejection(l, sealCommand(putSealKey(contract.MaxSealKeys)), codeTooLarge, "seal_keys")
	l.must(finishImport("source", 0, 0))
	l.must(sealCommand(putSealKey(contract.MaxSealKeys)))
}

// A client that knows a version from the source must not mistake a later change for it.
func TestImport_DoesNotReuseVersions(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	c := smallImport("source")
	c.Version = 1_000_000
	l.must(beginImport(c))
	l.must(
		importUsers(
			&fsmpb.ImportUsers{
				Origin: "source",
				Users: []*fsmpb.StoredUser{{Name: "ann", LastNumber: 50, Account: &fsmpb.StoredAccount{
					Roles: []fsmpb.Role{plain}, Version: 999_999}}},
			},
		),
	)
	s := importedSessionOfAnn(1)
	s.AttributesVersion = 5_000_000
	l.must(sessionsOf(s))
	l.must(finishImport("source", 1, 1))
	if u, _ := l.m.User("ann"); u.Version != 999_999 {
		t.Errorf("ann's version is %d", u.Version)
	}
	user := l.must(putUser(&fsmpb.PutUser{Name: "ann", Mode: fsmpb.PutUser_MODE_UPDATE,
		Roles: &fsmpb.RoleList{Roles: []fsmpb.Role{service}}, Caller: system()})).
		GetVersion()
	policy := l.must(putPolicy(timers("default", 60_000_000, 0, 0))).GetVersion()
	limits := l.must(putLimits(&fsmpb.PutLimits{MaxSessions: ptr(uint32(5)), Caller: system()})).GetVersion()
	if user <= 1_000_000 || policy <= user || limits <= policy {
		t.Errorf("versions %d, %d and %d, want new ones above 1000000", user, policy, limits)
	}
	write := func(value string) uint64 {
		return l.must(patch(&fsmpb.PatchAttributes{KeyHash: bytesOf(keyOf(1)), Caller: system(),
			Changes: []*fsmpb.AttributeChange{{Name: "a", Value: []byte(value)}}})).
			GetSession().
			AttributesVersion
	}
	if first, second := write("1"), write("2"); first != 5_000_001 || second != 5_000_002 {
		t.Errorf("attributes have the versions %d and %d", first, second)
	}
}

// A restart command is delayed until another import has completed and is serving.
func TestBeginImport_RejectsStale(t *testing.T) {
	t.Parallel()
	l := restoringLog(t, fsm.Options{})
	late := smallImport("source")
	late.Restart, late.History = true, l.m.RestoreGeneration()
	l.must(sessionsOf(importedSessionOfAnn(1)))
	l.must(finishImport("source", 0, 1))
	wantRejection(l, beginImport(late), codeConflict, "history")
	late.History = l.m.RestoreGeneration()
	wantRejection(l, beginImport(late), session.CodeExists, "origin") // it has served since
	late.Origin = "elsewhere"
	l.must(beginImport(late))
}

func revisionsOf(policy string, n int) *fsmpb.StoredRevisions {
	p := &fsmpb.StoredRevisions{Policy: policy}
	for i := range n {
		p.Lifetimes = append(p.Lifetimes, &fsmpb.StoredLifetime{UntilMs: start - 1000 + int64(i),
			LifetimeMs: 1000 + int64(i)})
	}
	return p
}

// Invalid revisions, and ones that differ from those already stored, are rejected.
func TestImportRevisions_Validates(t *testing.T) {
	t.Parallel()
	of := func(lifetimes ...*fsmpb.StoredLifetime) []*fsmpb.StoredRevisions {
		return []*fsmpb.StoredRevisions{{Policy: "default", Lifetimes: lifetimes}}
	}
	nothing := func(n int) (lifetimes []*fsmpb.StoredLifetime) {
		for range n {
			lifetimes = append(lifetimes, &fsmpb.StoredLifetime{})
		}
		return lifetimes
	}
	for name, c := range map[string]struct {
		history []*fsmpb.StoredRevisions
		code    session.Code
		field   string
		count   uint64
	}{
		"none":         {nil, codeOK, "", 0},
		"no effect":    {of(nothing(256)...), codeOK, "", 0},
		"too many":     {of(nothing(257)...), codeTooLarge, "revisions", 0},
		"of no policy": {[]*fsmpb.StoredRevisions{revisionsOf("web", 1)}, codeInvalid, "revisions", 0},
		"twice": {
			[]*fsmpb.StoredRevisions{revisionsOf("default", 1), revisionsOf("default", 1)}, codeInvalid, "revisions", 0},
		"of just now": {of(&fsmpb.StoredLifetime{UntilMs: start + 60_000, LifetimeMs: 1000}), codeOK, "", 1},
		"of the future": {of(&fsmpb.StoredLifetime{UntilMs: start + 60_001, LifetimeMs: 1000}), codeInvalid, "until_ms",
			0},
		"before all time": {of(&fsmpb.StoredLifetime{UntilMs: -1, LifetimeMs: 1000}), codeInvalid, "revisions", 0},
		"without end":     {of(&fsmpb.StoredLifetime{LifetimeMs: 1 << 60}), codeInvalid, "revisions", 0},
		"negative":        {of(&fsmpb.StoredLifetime{LifetimeMs: -1}), codeInvalid, "revisions", 0},
		"most":            {[]*fsmpb.StoredRevisions{revisionsOf("default", 64)}, codeOK, "", 1},
		"more":            {[]*fsmpb.StoredRevisions{revisionsOf("default", 65)}, codeTooLarge, "revisions", 0},
		"half of it is bad": {
			[]*fsmpb.StoredRevisions{revisionsOf("default", 2), revisionsOf("web", 1)}, codeInvalid, "revisions", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newLog(t, fsm.Options{})
			l.must(beginImport(smallImport("source")))
			command := importRevisions(&fsmpb.ImportRevisions{Origin: "source", Policies: c.history})
			if c.code != codeOK {
				wantRejection(l, command, c.code, c.field)
				return
			}
			for _, want := range []uint64{c.count, 0} {
				if r := l.must(command); r.GetCount() != want {
					t.Errorf("the past of %d policies is recorded, want %d", r.GetCount(), want)
				}
			}
			snapshot := snapshotOf(t, l.m)
			if !bytes.Equal(snapshotOf(t, restored(t, snapshot, fsm.Options{})), snapshot) {
				t.Error("the restored state is another")
			}
			if c.count > 0 {
				wantRejection(
					l,
					importRevisions(&fsmpb.ImportRevisions{
						Origin: "source", Policies: []*fsmpb.StoredRevisions{revisionsOf("default", 3)},
					}),
					codeConflict,
					"revisions",
				)
			}
		})
	}
}

// After sessions, revisions are ignored or rejected, so they never expire a session that was imported as active.
func TestImportRevisions_MustPrecedeSessions(t *testing.T) {
	t.Parallel()
	l := restoringLog(t, fsm.Options{})
	history := importRevisions(&fsmpb.ImportRevisions{
		Origin: "source", Policies: []*fsmpb.StoredRevisions{revisionsOf("default", 2)},
	})
	wantRejection(l, importRevisions(&fsmpb.ImportRevisions{Origin: "elsewhere"}), codeConflict, "origin")
	l.must(history)
	l.must(sessionsOf(importedSessionOfAnn(1)))
	l.must(history)
	other := restoringLog(t, fsm.Options{})
	other.must(sessionsOf(importedSessionOfAnn(1)))
	wantRejection(other, history, codeConflict, "sessions")
}
