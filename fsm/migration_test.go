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

// smallImport is the least that a cluster is filled with: its policy, with long timers.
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

// moved is a session of ann's that was made and used a second ago.
func moved(n int) *fsmpb.StoredSession {
	return &fsmpb.StoredSession{
		KeyHash: bytesOf(keyOf(n)),
		Id:      bytesOf(idOf(n)), User: "ann", Policy: "default", Number: uint64(n), CreatedMs: start - 1000,
		LastUseMs:      start - 1000,
		LastActivityMs: start - 1000, AuthMs: start - 1000, Roles: []fsmpb.Role{plain},
		Methods: []fsmpb.Method{fsmpb.Method_METHOD_PASSWORD},
	}
}

// filling is a log whose cluster is being filled from "home", with ann in it.
func filling(t testing.TB, o fsm.Options) *log {
	t.Helper()
	l := newLog(t, o)
	l.must(beginImport(smallImport("home")))
	l.must(importUsers(&fsmpb.ImportUsers{Origin: "home", Users: []*fsmpb.StoredUser{{Name: "ann", LastNumber: 10_000}}}))
	return l
}

func sessionsOf(sessions ...*fsmpb.StoredSession) *fsmpb.Command {
	return importSessions(&fsmpb.ImportSessions{Origin: "home", Sessions: sessions})
}

// wantRefusal applies a command that fails and changes nothing.
func wantRefusal(l *log, c *fsmpb.Command, code session.Code, field string) {
	l.t.Helper()
	before := snapshotOf(l.t, l.m)
	if r := l.do(c); codeOf(r) != code || fieldOf(r) != field {
		l.t.Errorf("%.200s: got %v %q, want %v %q", c, codeOf(r), fieldOf(r), code, field)
	}
	if !bytes.Equal(withoutIndex(l.t, snapshotOf(l.t, l.m)), withoutIndex(l.t, before)) {
		l.t.Errorf("%.200s: the state has changed", c)
	}
}

// TestAClosedClusterChangesNothing: every command but those of a move is refused in every phase that is not open, and
// neither time nor a stolen key ends a session.
func TestAClosedClusterChangesNothing(t *testing.T) {
	t.Parallel()
	closed := newLog(t, fsm.Options{})
	closed.must(putUser(account("ann", "$hash", admin)))
	closed.must(create(vouched(1, "bob")))
	closed.must(rotate(rotation(1, 2)))
	closed.clock += rotateGrace * 40 // default policy's grace is over: key 1 is spent
	closed.must(closeCluster())
	full := filling(t, fsm.Options{})
	full.must(sessionsOf(moved(1)))
	for name, l := range map[string]*log{"closed": closed, "restoring": full} {
		at := l.m.Moving().AtMS
		l.clock += 30 * 24 * 3_600_000 // whatever ends by time is over
		l.apply()
		for _, step := range goldenSteps() {
			switch step.command.Kind.(type) {
			case *fsmpb.Command_SetFormatLevel, *fsmpb.Command_NoOp, *fsmpb.Command_PutSealKey, *fsmpb.Command_HoldSealKeys,
				*fsmpb.Command_QuerySealKeys, *fsmpb.Command_ReplySealKeys, *fsmpb.Command_ReportMemory, *fsmpb.Command_Chunk,
				*fsmpb.Command_ReportBackup: // an operator's, which a move needs
				continue
			}
			wantRefusal(l, step.command, session.CodeUnavailable, "")
		}
		wantRefusal(l, touch(1), session.CodeUnavailable, "") // spent, or what it opens is over
		now := l.m.Moving()
		if now.AtMS != at || now.Sessions != 1 || now.Phase.String() != name {
			t.Errorf("%s: %+v, want a session since %d", name, now, at)
		}
		if ms, ok := l.m.NextDeadlineMS(); ok {
			t.Errorf("%s: there is something to end at %d", name, ms)
		}
		if clock := l.m.ClockMS(); clock != l.clock {
			t.Errorf("%s: the clock stands at %d, want %d", name, clock, l.clock)
		}
		if page := exportOf(l.m).sessions; len(page) != 1 {
			t.Errorf("%s: %d sessions are exported, want 1: it lived at the time", name, len(page))
		}
	}
	closed.must(openCluster())
	if applied := closed.apply(); len(applied.Ended) != 1 {
		t.Errorf("after opening %d sessions end, want 1: its time is over", len(applied.Ended))
	}
}

// TestNoLogInMeetsTheDeadAfterOpening: within the entry that opens a cluster, before anything has been ended, limits
// count the living alone.
func TestNoLogInMeetsTheDeadAfterOpening(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	policy := timers("default", 60_000, 0, 0)
	policy.MaxSessionsPerUser = ptr(uint32(1))
	l.must(putPolicy(policy))
	l.must(create(vouched(1, "bob")))
	l.must(closeCluster())
	l.clock += 60_000
	applied := l.apply(openCluster(), create(vouched(2, "bob")))
	if r := applied.Batches[0].Results[1]; r.Rejection != nil || len(applied.Ended) != 1 ||
		applied.Ended[0].Cause != fsm.CauseIdle {
		t.Errorf("got %v, ended %+v", r, applied.Ended)
	}
}

// TestAClosingIsOpenedWhileItIsTheLast: whoever has closed the cluster may open it until another move has closed it
// too, also after a restart, and never ends a later closing.
func TestAClosingIsOpenedWhileItIsTheLast(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	wantClosing := func(want uint64) {
		t.Helper()
		if got := l.must(closeCluster()).GetCloseId(); got != want || l.m.Moving().Closing != want {
			t.Errorf("closing %d, and then %d, want %d", got, l.m.Moving().Closing, want)
		}
	}
	wantClosing(1)
	l.must(openClosing(1))
	l.must(openClosing(1)) // it is open: the answer to the first one may have been lost
	wantClosing(2)
	at := l.m.Moving().AtMS
	l.clock += 1000
	wantClosing(3)
	if l.m.Moving().AtMS != at {
		t.Error("what is closed has been closed since it was asked for again")
	}
	for closing := range uint64(2) {
		wantRefusal(l, openClosing(closing+1), codeConflict, "closing")
	}
	wantRefusal(l, openClosing(4), codeConflict, "closing")
	if err := l.m.Restore(bytes.NewReader(snapshotOf(t, l.m))); err != nil {
		t.Fatal(err)
	}
	wantRefusal(l, openClosing(2), codeConflict, "closing")
	l.must(openClosing(3))
	wantClosing(4)
	l.must(openCluster())
}

// TestAMoveIsDecidedOnce: until the closed cluster is left it can serve again, and then the move cannot end. After that
// only its target may serve, whatever is repeated.
func TestAMoveIsDecidedOnce(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(vouched(1, "bob")))
	wantRefusal(l, leaveCluster(0, "new"), codeConflict, "closing")
	closing := l.must(closeCluster()).GetCloseId()
	l.must(openClosing(closing))
	wantRefusal(l, leaveCluster(closing, "new"), codeConflict, "closing") // given up
	l.must(closeCluster())
	closing = l.must(closeCluster()).GetCloseId()
	wantRefusal(l, leaveCluster(closing-1, "new"), codeConflict, "closing") // another move has begun since
	wantRefusal(l, leaveCluster(closing, ""), codeInvalid, "target")
	wantRefusal(l, leaveCluster(closing, strings.Repeat("x", fsm.MaxOriginBytes+1)), codeInvalid, "target")
	l.must(leaveCluster(closing, "new"))

	if err := l.m.Restore(bytes.NewReader(snapshotOf(t, l.m))); err != nil {
		t.Fatal(err)
	}
	if now := l.m.Moving(); now.Phase != fsm.PhaseMoved || now.Target != "new" || now.Sessions != 1 {
		t.Errorf("got %+v", now)
	}
	l.must(leaveCluster(closing, "new")) // the answer to the first one may have been lost
	if repeated := l.must(closeCluster()).GetCloseId(); repeated != closing {
		t.Errorf("closed again as %d, want %d: the move is repeated", repeated, closing)
	}
	wantRefusal(l, leaveCluster(closing, "other"), codeConflict, "migrated")
	wantRefusal(l, openClosing(closing), codeConflict, "migrated")
	wantRefusal(l, touch(1), session.CodeUnavailable, "")
	back := smallImport("new")
	wantRefusal(l, beginImport(back), codeConflict, "migrated")

	l.must(forceOpen())
	l.must(touch(1))
	if now := l.m.Moving(); now.Phase != fsm.PhaseOpen || now.Target != "" {
		t.Errorf("opened: %+v", now)
	}
}

// TestAMovedClusterTakesItsSessionsBack, and forgets those that it had.
func TestAMovedClusterTakesItsSessionsBack(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(vouched(1, "bob")))
	l.must(leaveCluster(l.must(closeCluster()).GetCloseId(), "new"))
	back := smallImport("new")
	back.Restart = true
	l.must(beginImport(back))
	if now := l.m.Moving(); now.Phase != fsm.PhaseFilling || now.Target != "" || now.Sessions != 0 {
		t.Errorf("got %+v", now)
	}
	l.must(finishImport("new", 0, 0))
	l.must(create(vouched(1, "bob")))
}

func TestExport_ReturnsCopies(t *testing.T) {
	t.Parallel()
	l := restored(t, sample(t), fsm.Options{})
	before, e := snapshotOf(t, l), exportOf(l)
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

// TestWhatEventsTellOfAMove is a script: commands, and what they report.
func TestWhatEventsTellOfAMove(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{Events: true})
	l.must(putPolicy(timers("old", 60_000, 0, 0)))
	l.must(putPolicy(timers("default", 60_000, 0, 0)))
	begin := smallImport("home")
	web := timers("web", 60_000, 0, 0)
	web.Caller = nil
	begin.Policies = append(begin.Policies, &fsmpb.StoredPolicy{Policy: web, Version: 40})
	begin.Limits = &fsmpb.StoredLimits{MaxSessions: 70, Version: 50}
	restart := proto.Clone(begin).(*fsmpb.BeginImport)
	restart.Restart, restart.History = true, firstFilling
	ann := importUsers(&fsmpb.ImportUsers{Origin: "home", Users: []*fsmpb.StoredUser{
		{
			Name:       "ann",
			LastNumber: 8,
			Account:    &fsmpb.StoredAccount{PasswordHash: "$hash", Roles: []fsmpb.Role{plain}, Version: 9},
		}, {Name: "bare"}}})
	annRetry := proto.Clone(ann).(*fsmpb.Command)
	annRetry.GetImportUsers().ImportId = firstFilling + 1
	for i, step := range []struct {
		command *fsmpb.Command
		want    string
	}{
		{beginImport(begin), "import_begun system=true origin=home\npolicy_deleted policy=old system=true\npolicy_changed " +
			"policy=default system=true\n" +
			"policy_created policy=web system=true\nlimits_changed system=true"},
		{beginImport(begin), ""},
		{ann, "user_imported user=ann password=true system=true"},
		{ann, ""},
		{sessionsOf(moved(1)), "session_imported session=1 user=ann number=1 policy=default system=true"},
		{beginImport(restart), "import_begun count=1 system=true users=1 origin=home"},
		{annRetry, "user_imported user=ann password=true system=true"},
		{importSessions(&fsmpb.ImportSessions{Origin: "home", ImportId: firstFilling + 1,
			Sessions: []*fsmpb.StoredSession{moved(1), moved(2)}}), "session_imported session=1 user=ann number=1 " +
			"policy=default system=true\n" +
			"session_imported session=2 user=ann number=2 policy=default system=true"},
		{finishFilling(firstFilling+1, "home", 0, 0), ""},
		{finishFilling(firstFilling+1, "home", 1, 2), "import_finished count=2 system=true users=1 origin=home"},
		{closeCluster(), "cluster_closed count=2 system=true users=1 origin=home"},
		{closeCluster(), ""},
		{touch(1), ""},
		{openCluster(), "cluster_opened count=2 system=true users=1 origin=home"},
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
