package fsm_test

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// smallImport is a minimal import: one policy with long timers.
func smallImport(origin string) *fsmpb.BeginImport {
	standard := timers("default", 3_600_000, 0, 0)
	standard.Caller = nil
	return &fsmpb.BeginImport{
		Origin:   origin,
		History:  1,
		Policies: []*fsmpb.StoredPolicy{{Policy: standard, Version: 3}},
		Version:  100,
	}
}

// importedSessionOfAnn returns a session that was created and used a second ago.
func importedSessionOfAnn(n int) *fsmpb.StoredSession {
	return &fsmpb.StoredSession{
		KeyHash: bytesOf(keyOf(n)),
		Id:      bytesOf(idOf(n)), User: "ann", Policy: "default", Number: uint64(n), CreatedMs: start - 1000,
		LastUseMs:      start - 1000,
		LastActivityMs: start - 1000, AuthMs: start - 1000, Roles: []fsmpb.Role{plain},
		Methods: []fsmpb.Method{fsmpb.Method_METHOD_PASSWORD},
	}
}

// restoringLog returns a log whose cluster is importing from "source" and already has ann.
func restoringLog(t testing.TB, o fsm.Options) *log {
	t.Helper()
	l := newLog(t, o)
	l.must(beginImport(smallImport("source")))
	l.must(
		importUsers(&fsmpb.ImportUsers{Origin: "source", Users: []*fsmpb.StoredUser{{Name: "ann", LastNumber: 10_000}}}))
	return l
}

func sessionsOf(sessions ...*fsmpb.StoredSession) *fsmpb.Command {
	return importSessions(&fsmpb.ImportSessions{Origin: "source", Sessions: sessions})
}

// wantRejection applies a command that must fail and change nothing.
func wantRejection(l *log, c *fsmpb.Command, code session.Code, field string) {
	l.t.Helper()
	before := snapshotOf(l.t, l.m)
	if r := l.do(c); codeOf(r) != code || fieldOf(r) != field {
		l.t.Errorf("%.200s: got %v %q, want %v %q", c, codeOf(r), fieldOf(r), code, field)
	}
	if !bytes.Equal(withoutIndex(l.t, snapshotOf(l.t, l.m)), withoutIndex(l.t, before)) {
		l.t.Errorf("%.200s: the state has changed", c)
	}
}

// In every phase except open, all but migration commands are rejected, and neither time nor a stolen key ends a
// session.
func TestMigration_ClosedClusterIsFrozen(t *testing.T) {
	t.Parallel()
	closed := newLog(t, fsm.Options{})
	closed.must(putUser(account("ann", "$hash", admin)))
	closed.must(create(trustedLogin(1, "bob")))
	closed.must(rotate(rotationRequest(1, 2)))
	closed.clock += rotateGrace * 40 // past the default grace period, so key 1 is superseded
	closed.must(closeCluster())
	full := restoringLog(t, fsm.Options{})
	full.must(sessionsOf(importedSessionOfAnn(1)))
	for name, l := range map[string]*log{"closed": closed, "restoring": full} {
		at := l.m.MigrationStatus().AtMS
		l.clock += 30 * 24 * 3_600_000 // past every timeout
		l.apply()
		for _, step := range goldenSteps() {
			switch step.command.Kind.(type) {
			case *fsmpb.Command_SetFormatLevel, *fsmpb.Command_NoOp, *fsmpb.Command_PutSealKey, *fsmpb.Command_HoldSealKeys,
				*fsmpb.Command_QuerySealKeys, *fsmpb.Command_ReplySealKeys, *fsmpb.Command_ReportMemory, *fsmpb.Command_Chunk,
				*fsmpb.Command_ReportBackup: // allowed for operators, because a migration needs it
				continue
			}
			wantRejection(l, step.command, session.CodeUnavailable, "")
		}
		wantRejection(l, touch(1), session.CodeUnavailable, "") // superseded, or its session has expired
		now := l.m.MigrationStatus()
		if now.AtMS != at || now.Sessions != 1 || now.Phase.String() != name {
			t.Errorf("%s: %+v, want a session since %d", name, now, at)
		}
		if ms, ok := l.m.NextDeadlineMS(); ok {
			t.Errorf("%s: there is something to end at %d", name, ms)
		}
		if clock := l.m.ClockMS(); clock != l.clock {
			t.Errorf("%s: the clock stands at %d, want %d", name, clock, l.clock)
		}
		if page := exportOf(t, l.m).sessions; len(page) != 1 {
			t.Errorf("%s: %d sessions are exported, want 1: it lived at the time", name, len(page))
		}
	}
	closed.must(openCluster())
	if applied := closed.apply(); len(applied.Ended) != 1 {
		t.Errorf("after opening %d sessions end, want 1: its time is over", len(applied.Ended))
	}
}

// Within the entry that reopens a cluster, before any removal, limits count only active sessions.
func TestMigration_LimitsIgnoreEndedAfterReopen(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	policy := timers("default", 60_000, 0, 0)
	policy.MaxSessionsPerUser = ptr(uint32(1))
	l.must(putPolicy(policy))
	l.must(create(trustedLogin(1, "bob")))
	l.must(closeCluster())
	l.clock += 60_000
	applied := l.apply(openCluster(), create(trustedLogin(2, "bob")))
	if r := applied.Batches[0].Results[1]; r.Rejection != nil || len(applied.Ended) != 1 ||
		applied.Ended[0].Cause != fsm.CauseIdle {
		t.Errorf("got %v, ended %+v", r, applied.Ended)
	}
}

// The migration that closed a cluster may reopen it, also after a restart, unless another has closed it since.
func TestMigration_ReopensOnlyLatestClose(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	wantClosing := func(want uint64) {
		t.Helper()
		if got := l.must(closeCluster()).GetCloseId(); got != want || l.m.MigrationStatus().CloseNumber != want {
			t.Errorf("closing %d, and then %d, want %d", got, l.m.MigrationStatus().CloseNumber, want)
		}
	}
	wantClosing(1)
	l.must(openClosing(1))
	l.must(openClosing(1)) // already open: the first response may have been lost
	wantClosing(2)
	at := l.m.MigrationStatus().AtMS
	l.clock += 1000
	wantClosing(3)
	if l.m.MigrationStatus().AtMS != at {
		t.Error("a repeated close changed the time of closing")
	}
	for closing := range uint64(2) {
		wantRejection(l, openClosing(closing+1), codeConflict, "closing")
	}
	wantRejection(l, openClosing(4), codeConflict, "closing")
	if err := l.m.Restore(bytes.NewReader(snapshotOf(t, l.m))); err != nil {
		t.Fatal(err)
	}
	wantRejection(l, openClosing(2), codeConflict, "closing")
	l.must(openClosing(3))
	wantClosing(4)
	l.must(openCluster())
}

// Before LeaveCluster the source can reopen, which aborts the migration. After it only the target may serve, whatever
// is retried.
func TestMigration_CommitsOnce(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "bob")))
	wantRejection(l, leaveCluster(0, "new"), codeConflict, "closing")
	closing := l.must(closeCluster()).GetCloseId()
	l.must(openClosing(closing))
	wantRejection(l, leaveCluster(closing, "new"), codeConflict, "closing") // aborted
	l.must(closeCluster())
	closing = l.must(closeCluster()).GetCloseId()
	wantRejection(l, leaveCluster(closing-1, "new"), codeConflict, "closing") // another migration has begun since
	wantRejection(l, leaveCluster(closing, ""), codeInvalid, "target")
	wantRejection(l, leaveCluster(closing, strings.Repeat("x", fsm.MaxOriginBytes+1)), codeInvalid, "target")
	l.must(leaveCluster(closing, "new"))

	if err := l.m.Restore(bytes.NewReader(snapshotOf(t, l.m))); err != nil {
		t.Fatal(err)
	}
	if now := l.m.MigrationStatus(); now.Phase != fsm.PhaseMigrated || now.Target != "new" || now.Sessions != 1 {
		t.Errorf("got %+v", now)
	}
	l.must(leaveCluster(closing, "new")) // the first response may have been lost
	if repeated := l.must(closeCluster()).GetCloseId(); repeated != closing {
		t.Errorf("closed again as %d, want %d: the move is repeated", repeated, closing)
	}
	wantRejection(l, leaveCluster(closing, "other"), codeConflict, "migrated")
	wantRejection(l, openClosing(closing), codeConflict, "migrated")
	wantRejection(l, touch(1), session.CodeUnavailable, "")
	back := smallImport("new")
	wantRejection(l, beginImport(back), codeConflict, "migrated")

	l.must(forceOpen())
	l.must(touch(1))
	if now := l.m.MigrationStatus(); now.Phase != fsm.PhaseOpen || now.Target != "" {
		t.Errorf("opened: %+v", now)
	}
}

// A migrated cluster can import its sessions back, and discards its old ones.
func TestMigration_BackToSource(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "bob")))
	l.must(leaveCluster(l.must(closeCluster()).GetCloseId(), "new"))
	back := smallImport("new")
	back.Restart = true
	l.must(beginImport(back))
	if now := l.m.MigrationStatus(); now.Phase != fsm.PhaseRestoring || now.Target != "" || now.Sessions != 0 {
		t.Errorf("got %+v", now)
	}
	l.must(finishImport("new", 0, 0))
	l.must(create(trustedLogin(1, "bob")))
}

func TestExport_ReturnsCopies(t *testing.T) {
	t.Parallel()
	l := restored(t, sample(t), fsm.Options{})
	before, e := snapshotOf(t, l), exportOf(t, l)
	messages := []proto.Message{e.cluster}
	for _, u := range e.users {
		messages = append(messages, u)
	}
	for _, s := range e.sessions {
		messages = append(messages, s.StoredSession)
	}
	for _, m := range messages {
		walk(m.ProtoReflect(), func(m protoreflect.Message) {
			for f, v := range m.Range {
				if f.Kind() == protoreflect.BytesKind {
					clear(v.Bytes())
				}
			}
		})
	}
	if len(e.users) == 0 || len(e.sessions) == 0 || !bytes.Equal(snapshotOf(t, l), before) {
		t.Errorf("changing %d exported users and %d sessions changed the state", len(e.users), len(e.sessions))
	}
}

// A script of commands and their expected events.
func TestEvents_MigrationScript(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{Events: true})
	l.must(putPolicy(timers("old", 60_000, 0, 0)))
	l.must(putPolicy(timers("default", 60_000, 0, 0)))
	begin := smallImport("source")
	web := timers("web", 60_000, 0, 0)
	web.Caller = nil
	begin.Policies = append(begin.Policies, &fsmpb.StoredPolicy{Policy: web, Version: 40})
	begin.Limits = &fsmpb.StoredLimits{MaxSessions: 70, Version: 50}
	restart := proto.Clone(begin).(*fsmpb.BeginImport)
	restart.Restart, restart.History = true, firstRestore
	ann := importUsers(&fsmpb.ImportUsers{Origin: "source", Users: []*fsmpb.StoredUser{
		{
			Name:       "ann",
			LastNumber: 8,
			Account:    &fsmpb.StoredAccount{PasswordHash: "$hash", Roles: []fsmpb.Role{plain}, Version: 9},
		}, {Name: "bare"}}})
	annRetry := proto.Clone(ann).(*fsmpb.Command)
	annRetry.GetImportUsers().ImportId = firstRestore + 1
	for i, step := range []struct {
		command *fsmpb.Command
		want    string
	}{
		{beginImport(begin),
			"import_begun system=true origin=source\npolicy_deleted policy=old system=true\npolicy_changed " +
				"policy=default system=true\n" +
				"policy_created policy=web system=true\nlimits_changed system=true"},
		{beginImport(begin), ""},
		{ann, "user_imported user=ann password=true system=true"},
		{ann, ""},
		{sessionsOf(importedSessionOfAnn(1)), "session_imported session=1 user=ann number=1 policy=default system=true"},
		{beginImport(restart), "import_begun count=1 system=true users=1 origin=source"},
		{annRetry, "user_imported user=ann password=true system=true"},
		{importSessions(&fsmpb.ImportSessions{Origin: "source", ImportId: firstRestore + 1,
			Sessions: []*fsmpb.StoredSession{
				importedSessionOfAnn(1), importedSessionOfAnn(2),
			}}), "session_imported session=1 user=ann number=1 " +
			"policy=default system=true\n" +
			"session_imported session=2 user=ann number=2 policy=default system=true"},
		{finishRestore(firstRestore+1, "source", 0, 0), ""},
		{finishRestore(firstRestore+1, "source", 1, 2), "import_finished count=2 system=true users=1 origin=source"},
		{closeCluster(), "cluster_closed count=2 system=true users=1 origin=source"},
		{closeCluster(), ""},
		{touch(1), ""},
		{openCluster(), "cluster_opened count=2 system=true users=1 origin=source"},
		{openCluster(), ""},
	} {
		var got []string
		for _, e := range l.apply(step.command).Events {
			got = append(got, eventText(e))
		}
		if text := strings.Join(got, "\n"); text != step.want {
			t.Errorf("step %d: got\n%s\nwant\n%s", i, text, step.want)
		}
	}
}
