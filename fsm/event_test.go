package fsm_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// commandEvents lists the events that each kind of command may emit. A kind without events has its reason here.
var commandEvents = map[string][]fsm.EventKind{
	"create_session": {
		fsm.EventLogin, fsm.EventUserCreated, fsm.EventLoginRepeated, fsm.EventLoginFailed, fsm.EventSessionEnded,
	},
	"rotate_session":       {fsm.EventKeyRotated, fsm.EventReauthenticated},
	"touch_session":        nil, // a use does not change the session; the request log covers it
	"patch_attributes":     nil, // application data is not audited
	"alter_session":        nil, // creates and ends nothing; the new timeout is visible in the session
	"patch_preferences":    nil, // user preferences are not audited
	"revoke_session":       {fsm.EventSessionEnded},
	"revoke_sessions":      {fsm.EventSessionEnded},
	"revoke_user_sessions": {fsm.EventUserSessionsRevoked},
	"put_user":             {fsm.EventUserCreated, fsm.EventUserChanged},
	"upgrade_password":     nil, // the user and the password are unchanged
	"delete_user":          {fsm.EventUserDeleted},
	"put_second_factors":   {fsm.EventSecondFactorChanged},
	"issue_setup_link":     {fsm.EventSetupLinkIssued},
	"set_password_by_link": {fsm.EventUserChanged},
	"recheck_user":         {fsm.EventSessionEnded},
	"put_policy":           {fsm.EventPolicyCreated, fsm.EventPolicyChanged},
	"delete_policy":        {fsm.EventPolicyDeleted},
	"put_limits":           {fsm.EventLimitsChanged},
	"reset_attempts":       {fsm.EventUnlocked},
	"set_format_level":     {fsm.EventFormatLevel},
	"report_backup":        {fsm.EventBackupStarted},
	"touch_batch":          nil, // uses are not audited
	"no_op":                nil, // it does nothing
	"login_failed":         {fsm.EventLoginFailed},
	"put_seal_key":         nil, // no user, session or policy changes
	"hold_seal_keys":       nil,
	"query_seal_keys":      nil,
	"reply_seal_keys":      nil,
	"replace_sealed":       nil, // the same values, resealed
	"take_attempt":         nil, // another command reports the outcome of the login
	"put_challenge_secret": nil, // only the signing secret for challenges
	"use_challenge":        nil, // a step of a login, like take_attempt
	"begin_import": {
		fsm.EventImportBegun,
		fsm.EventPolicyCreated,
		fsm.EventPolicyChanged,
		fsm.EventPolicyDeleted,
		fsm.EventLimitsChanged,
	},
	"import_revisions": nil,
	"import_users":     {fsm.EventUserImported},
	"import_sessions":  {fsm.EventSessionImported},
	"finish_import":    {fsm.EventImportFinished},
	"close_cluster":    {fsm.EventClusterClosed},
	"leave_cluster":    {fsm.EventClusterMigrated},
	"open_cluster":     {fsm.EventClusterOpened},
	"put_application": {
		fsm.EventUserCreated, fsm.EventApplicationCreated, fsm.EventApplicationChanged, fsm.EventLogin,
	},
	"declare_keys":       {fsm.EventLogin, fsm.EventSessionEnded},
	"delete_application": {fsm.EventApplicationDeleted, fsm.EventUserDeleted},
	"transact": {
		fsm.EventLogin, fsm.EventKeyRotated, fsm.EventSessionEnded, fsm.EventWriteSuppressed, fsm.EventAnonymousEvicted,
	},
	"classify":           {fsm.EventApplicationChanged},
	"import_keys":        nil, // plain keys are not sessions
	"delegate_session":   {fsm.EventLogin},
	"create_site_key":    {fsm.EventLogin},
	"redeem_site_code":   {fsm.EventSessionEnded}, // of the site's earlier session; the login was reported with the code
	"revoke_identity":    {fsm.EventSessionEnded, fsm.EventUserSessionsRevoked},
	"revalidate_session": {fsm.EventSessionEnded}, // a confirmation happens every few minutes
	"bind_device":        {fsm.EventDeviceBound},
	"rotate_by_device":   nil, // it happens every few minutes
	"chunk":              nil, // the last one reports the events of its command
	"pause_application":  nil, // changes no state
	"report_memory":      nil, // node configuration
	"hold_lease":         nil, // internal coordination
	"refund_attempt":     nil, // its login failed for a reason other than the password
}

// The golden history contains every command. Each emits only the events in the table, and emits one at least once if it
// has any.
func TestEvents_MatchCommandTable(t *testing.T) {
	t.Parallel()
	kinds := (&fsmpb.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("kind")
	reported := map[string]bool{}
	for _, history := range goldenHistories() {
		l := newLog(t, fsm.Options{Events: true})
		for _, step := range history.steps {
			name := string(step.command.ProtoReflect().WhichOneof(kinds).Name())
			for _, e := range l.apply(step.command).Events {
				reported[name] = true
				if e.Cause != fsm.CauseUser && !slices.Contains(commandEvents[name], e.Kind) {
					t.Errorf("%s reports %s, which the table does not know", name, e.Kind)
				}
			}
			l.clock += 250
		}
	}
	for i := range kinds.Fields().Len() {
		name := string(kinds.Fields().Get(i).Name())
		events, known := commandEvents[name]
		if !known {
			t.Errorf(
				"the command %s is not in the table: emit the events that the audit log needs, or state here why there are none",
				name,
			)
		}
		// The format level cannot rise beyond what this release supports.
		if len(events) > 0 && !reported[name] && name != "set_format_level" {
			t.Errorf("no golden step of %s reported an event", name)
		}
	}
}

// Over random histories, the login and end events alone determine the model's sessions after each entry.
func TestEvents_ReportEachSessionOnce(t *testing.T) {
	t.Parallel()
	for seed := range seeds() {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			h := newHistory(1000 + seed)
			ends := 1 + h.IntN(6)
			l, m := newLog(t, fsm.Options{RemovalsPerEntry: ends, HashSeed: seed, Events: true}), newModel(ends)
			recorded, days := map[session.ID]bool{}, eventActivity{}
			for range 300 {
				l.clock += h.advance()
				h.follow(l.m)
				commands := h.entry()
				applied := l.apply(commands...)
				noteVersions(h, applied)
				m.apply(l.index, l.clock, commands)
				follow(t, recorded, applied)
				days.follow(applied)
				days.compare(t, l.m)
				compareRecorded(t, recorded, m)
				if h.chance(5) {
					l.m = restored(t, snapshotOf(t, l.m), fsm.Options{RemovalsPerEntry: ends, HashSeed: h.Uint64(), Events: true})
				}
			}
		})
	}
}

// follow tracks the sessions according to events.
func follow(t *testing.T, recorded map[session.ID]bool, applied *fsm.ApplyResult) {
	t.Helper()
	var byItself []fsm.SessionEndCause
	reported := map[session.ID]bool{}
	for _, e := range applied.Events {
		switch e.Kind {
		case fsm.EventImportBegun, fsm.EventImportDropped:
			clear(recorded)
		case fsm.EventLogin, fsm.EventSessionImported:
			if recorded[e.Session] {
				t.Fatalf("entry %d: the beginning of %v is reported twice", applied.Index, e.Session)
			}
			recorded[e.Session] = true
		case fsm.EventSessionEnded:
			if !recorded[e.Session] {
				t.Fatalf("entry %d: %v ended, which had not begun", applied.Index, e.Session)
			}
			delete(recorded, e.Session)
			reported[e.Session] = true
			if e.Cause != fsm.CauseLogout && e.Cause != fsm.CauseRevoked && e.Cause != fsm.CauseProvider {
				byItself = append(byItself, e.Cause)
			}
		}
	}
	var ended []fsm.SessionEndCause
	for _, e := range applied.Ended {
		if reported[e.ID] || !strings.HasSuffix(e.User, "/") { // anonymous application sessions have no events
			ended = append(ended, e.Cause)
		}
	}
	if !slices.Equal(delegatedLast(byItself), delegatedLast(ended)) {
		t.Fatalf("entry %d: ended %+v, reported %v", applied.Index, applied.Ended, byItself)
	}
}

// delegatedLast moves the ends of delegated sessions to the back. Events list them next to their parents, but
// Applied.Ended does not.
func delegatedLast(causes []fsm.SessionEndCause) []fsm.SessionEndCause {
	others := slices.DeleteFunc(slices.Clone(causes), func(c fsm.SessionEndCause) bool { return c == fsm.CauseParent })
	return append(others, slices.Repeat([]fsm.SessionEndCause{fsm.CauseParent}, len(causes)-len(others))...)
}

func compareRecorded(t *testing.T, got map[session.ID]bool, m *model) {
	t.Helper()
	known := m.of(func(s *modelSession) bool { return !s.isAnonymous() })
	if len(got) != len(known) {
		t.Fatalf("entry %d: events leave %d sessions, the model has %d", m.index, len(got), len(known))
	}
	for _, s := range known {
		if !got[s.id] {
			t.Fatalf("entry %d: no event for %v", m.index, s.id)
		}
	}
}

// A history gives the same results and snapshots with and without events, and the same events from any snapshot on.
func TestEvents_DoNotAffectState(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Count(2, 5)) {
		h := newHistory(2000 + seed)
		silent, telling := newLog(t, fsm.Options{HashSeed: 1}), newLog(t, fsm.Options{HashSeed: 2, Events: true})
		replayed := newLog(t, fsm.Options{HashSeed: 3, Events: true})
		for range 150 {
			by := h.advance()
			commands := h.entry()
			for _, l := range []*log{silent, telling, replayed} {
				l.clock += by
			}
			a, b, c := silent.apply(commands...), telling.apply(commands...), replayed.apply(commands...)
			noteVersions(h, a)
			if a.Events != nil {
				t.Fatalf("got events %v, although disabled", a.Events)
			}
			if !reflect.DeepEqual(b.Events, c.Events) {
				t.Fatalf("seed %d, entry %d: events\n%+v, after a restore\n%+v", seed, b.Index, b.Events, c.Events)
			}
			b.Events = nil
			if fmt.Sprintf("%+v", a.Ended) != fmt.Sprintf("%+v", b.Ended) || len(a.Batches) != len(b.Batches) {
				t.Fatalf("seed %d, entry %d: results differ with events", seed, a.Index)
			}
			if h.chance(20) {
				replayed.m = restored(t, snapshotOf(t, replayed.m), fsm.Options{HashSeed: h.Uint64(), Events: true})
			}
		}
		if string(snapshotOf(t, silent.m)) != string(snapshotOf(t, telling.m)) {
			t.Fatalf("seed %d: another state with events", seed)
		}
	}
}

// eventText formats an event as one line.
func eventText(e fsm.Event) string {
	text := []string{string(e.Kind)}
	add := func(name string, value any) {
		if v := reflect.ValueOf(value); !v.IsZero() {
			text = append(text, fmt.Sprintf("%s=%v", name, value))
		}
	}
	for i := range 10 {
		if e.Session == idOf(i) {
			add("session", i)
		}
	}
	for i := range 10 {
		if e.Actor.Session == idOf(i) {
			add("by", i)
		}
	}
	add("user", e.User)
	add("number", e.Number)
	add("policy", e.Policy)
	add("method", e.Method)
	if e.Kind == fsm.EventSessionEnded {
		add("cause", e.Cause)
	}
	add("reason", e.Reason)
	add("field", e.Field)
	add("count", e.Count)
	add("password", e.PasswordChanged)
	add("system", e.Actor.System)
	add("users", e.Users)
	add("origin", e.Origin)
	add("actor", e.Actor.User)
	add("label", e.Label)
	if e.Address.IsValid() {
		add("from", e.Address)
	}
	if e.Actor.Address.IsValid() {
		add("actor-from", e.Actor.Address)
	}
	return strings.Join(text, " ")
}

// A script of commands and their expected events.
func TestEvents_Script(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{Events: true})
	byPassword := func(n int, version uint64) *fsmpb.Command {
		return create(
			&fsmpb.CreateSession{
				KeyHash:     bytesOf(keyOf(n)),
				Id:          bytesOf(idOf(n)),
				User:        "ann",
				UserVersion: version,
				Address:     goldenAddress(byte(n)),
			},
		)
	}
	byService := trustedLogin(3, "bob")
	byService.Caller, byService.Address = callerKey(2, service), goldenAddress(7)
	byService.Caller.Address = goldenAddress(2)
	byAnn := &fsmpb.Caller{
		KeyHash: bytesOf(keyOf(1)),
		AnyOf:   []fsmpb.Role{admin},
		OrOwner: true,
		Address: goldenAddress(9),
	}
	repeat := func(n int) *fsmpb.Command {
		c := trustedLogin(n, "bob")
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(50)), BodyHash: bytesOf(keyOf(51))}
		return create(c)
	}
	update := func(name string, change func(*fsmpb.PutUser)) *fsmpb.Command {
		c := &fsmpb.PutUser{Name: name, Mode: fsmpb.PutUser_MODE_UPDATE, Caller: byAnn}
		change(c)
		return putUser(c)
	}
	proved := rotationRequest(20, 22)
	proved.Reauthentication, proved.Caller = &fsmpb.Reauthentication{Trusted: true}, system()
	over := trustedLogin(30, "eve")
	over.Replaces = bytesOf(keyOf(9))
	byPasswordOfRoot := verified("root", 30, admin)
	byPasswordOfRoot.Address = goldenAddress(4)
	logOut := revoke(&fsmpb.RevokeSession{KeyHash: bytesOf(keyOf(4)), Address: goldenAddress(8)})
	known := trustedLogin(2, "gus")
	known.Policy, known.SubjectHash = "default", identityOf(1)
	for i, step := range []struct {
		command *fsmpb.Command
		want    string
	}{
		{putUser(account("ann", "$hash", admin)), "user_created user=ann password=true system=true"},
		{putUser(account("svc", "$hash", service)), "user_created user=svc password=true system=true"},
		{byPassword(1, 11), "login session=1 by=1 user=ann number=1 policy=default method=password actor=ann " +
			"from=192.0.2.1 actor-from=192.0.2.1"},
		{byPassword(5, 10), "login_failed user=ann method=password reason=conflict field=user from=192.0.2.5"},
		{create(&fsmpb.CreateSession{KeyHash: bytesOf(keyOf(2)), Id: bytesOf(idOf(2)), User: "svc", UserVersion: 12}),
			"login session=2 by=2 user=svc number=1 policy=default method=password actor=svc"},
		{create(byService), "login session=3 by=2 user=bob number=1 policy=default method=trusted actor=svc " +
			"from=192.0.2.7 actor-from=192.0.2.2"},
		{repeat(4), "login session=4 user=bob number=2 policy=default method=trusted system=true"},
		{repeat(6), "login_repeated session=4 user=bob number=2 policy=default method=trusted system=true"},
		{revoke(&fsmpb.RevokeSession{KeyHash: bytesOf(keyOf(6)), Address: goldenAddress(8)}),
			"session_ended session=4 by=4 user=bob number=2 policy=default cause=logout actor=bob actor-from=192.0.2.8"},
		{logOut, ""},
		{touch(1), ""},
		{revoke(&fsmpb.RevokeSession{Id: bytesOf(idOf(3)), Caller: byAnn}),
			"session_ended session=3 by=1 user=bob number=1 policy=default cause=revoked actor=ann from=192.0.2.7 " +
				"actor-from=192.0.2.9"},
		{putPolicy(timers("web", 60_000, 0, 0)), "policy_created policy=web system=true"},
		{putPolicy(timers("web", 90_000, 0, 0)), "policy_changed policy=web system=true"},
		{deletePolicy(&fsmpb.DeletePolicy{Name: "web", Caller: byAnn}),
			"policy_deleted by=1 policy=web actor=ann actor-from=192.0.2.9"},
		{update("svc", func(c *fsmpb.PutUser) { c.PasswordHash = ptr("$other") }),
			"user_changed by=1 user=svc password=true actor=ann actor-from=192.0.2.9"},
		{&fsmpb.Command{Kind: &fsmpb.Command_NoOp{NoOp: &fsmpb.NoOp{}}},
			"session_ended session=2 user=svc number=1 policy=default cause=user"},
		{revokeUser(&fsmpb.RevokeUserSessions{User: "ann", ExceptId: bytesOf(idOf(1)), Caller: system()}),
			"user_sessions_revoked session=1 user=ann system=true"},
		{create(&fsmpb.CreateSession{KeyHash: bytesOf(keyOf(8)), Id: bytesOf(idOf(8)), User: "cid",
			External: &fsmpb.ExternalLogin{}}),
			"login session=8 by=8 user=cid number=3 policy=default method=directory actor=cid"},
		{putUser(account("root", "$hash", admin)), "user_created user=root password=true system=true"},
		{update("ann", func(c *fsmpb.PutUser) { c.Disabled = ptr(true) }),
			"user_changed by=1 user=ann actor=ann actor-from=192.0.2.9"},
		{update("svc", func(c *fsmpb.PutUser) { c.Disabled = ptr(true) }),
			"session_ended session=1 user=ann number=1 policy=default cause=user from=192.0.2.1"},
		{create(&fsmpb.CreateSession{User: "ann", Policy: strings.Repeat("x", 500)}),
			"login_failed method=password reason=invalid_request field=key_hash"},
		{deleteUser(&fsmpb.DeleteUser{Name: "svc", Caller: system()}), "user_deleted user=svc system=true"},
		{loginFailed(&fsmpb.LoginFailed{User: "ann", Address: goldenAddress(3), Reason: fsmpb.LoginFailed_REASON_PASSWORD}),
			"login_failed user=ann method=password reason=wrong_password from=192.0.2.3"},
		{loginFailed(&fsmpb.LoginFailed{Reason: fsmpb.LoginFailed_REASON_UNREPORTED, Count: 7}),
			"login_failed method=password reason=unreported count=7"},
		{loginFailed(&fsmpb.LoginFailed{Reason: 99}), ""},
		{create(trustedLogin(7, "eve")), "login session=7 user=eve number=3 policy=default method=trusted system=true"},
		{rotate(rotationRequest(7, 20)), "key_rotated session=7 by=7 user=eve number=3 policy=default actor=eve"},
		{rotate(rotationRequest(7, 21)), ""},
		{rotate(proved), "reauthenticated session=7 user=eve number=3 policy=default method=trusted system=true"},
		{&fsmpb.Command{Kind: &fsmpb.Command_TouchSession{TouchSession: &fsmpb.TouchSession{KeyHash: bytesOf(keyOf(7)),
			Address: goldenAddress(66)}}},
			"session_ended session=7 user=eve number=3 policy=default cause=reused_key actor-from=192.0.2.66"},
		{create(trustedLogin(9, "eve")), "login session=9 user=eve number=4 policy=default method=trusted system=true"},
		{create(over), "session_ended session=9 user=eve number=4 policy=default cause=replaced system=true\n" +
			"login user=eve number=5 policy=default method=trusted system=true"},
		{putUser(&fsmpb.PutUser{Name: "eve", Mode: fsmpb.PutUser_MODE_CREATE, Caller: byPasswordOfRoot}),
			"user_created user=eve actor=root actor-from=192.0.2.4"},
		{create(&fsmpb.CreateSession{User: "ann"}),
			"login_failed user=ann method=password reason=invalid_request field=key_hash"},
		{create(known), "login session=2 user=gus number=4 policy=default method=trusted system=true"},
		{delegate(delegation(2, 3)), "login session=3 by=2 user=gus number=5 policy=default method=delegation actor=gus " +
			"label=backup script"},
		{endIdentity(&fsmpb.RevokeIdentity{SubjectHash: identityOf(1), Caller: system()}),
			"session_ended session=2 user=gus number=4 policy=default cause=identity_provider system=true\n" +
				"session_ended session=3 user=gus number=5 policy=default cause=parent system=true label=backup script"},
		{create(trustedLogin(40, "hal")), "login user=hal number=6 policy=default method=trusted system=true"},
		{revokeUser(&fsmpb.RevokeUserSessions{User: "hal", ExceptId: bytesOf(idOf(40)), Caller: callerKey(40)}), ""},
		{putUser(account("hal", "")), "user_created user=hal system=true"},
		{issueSetupLink(&fsmpb.IssueSetupLink{User: "hal", TokenHash: bytesOf(keyOf(4)), Password: true, Caller: system()}),
			"setup_link_issued user=hal reason=password system=true"},
		{revokeUser(&fsmpb.RevokeUserSessions{User: "hal", ExceptId: bytesOf(idOf(40)), Caller: callerKey(40)}),
			"user_sessions_revoked user=hal actor=hal"},
		{revokeUser(&fsmpb.RevokeUserSessions{User: "hal", ExceptId: bytesOf(idOf(40)), Caller: callerKey(40)}), ""},
		{revokeUser(&fsmpb.RevokeUserSessions{User: "hal", Caller: callerKey(40)}),
			"user_sessions_revoked user=hal count=1 actor=hal"},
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

// No event contains a key hash or a password hash.
func TestEvents_ContainNoSecret(t *testing.T) {
	t.Parallel()
	all := ""
	for _, history := range goldenHistories() {
		l := newLog(t, fsm.Options{Events: true})
		for _, step := range history.steps {
			for _, e := range l.apply(step.command).Events {
				text, err := json.Marshal(e)
				if err != nil {
					t.Fatal(err)
				}
				all += string(text) + fmt.Sprintf("%+v", e)
			}
			l.clock += 250
		}
	}
	for n := range 20 {
		for _, form := range []string{fmt.Sprintf("%x", keyOf(n)), strings.Trim(fmt.Sprint([32]byte(keyOf(n))), "[]")} {
			if strings.Contains(all, form) {
				t.Errorf("an event holds the hash of key %d", n)
			}
		}
	}
	if strings.Contains(all, "argon2id") || !strings.Contains(all, "192.0.2.3") {
		t.Error("an event holds a password's hash, or the search finds nothing")
	}
}

// An unknown address is not reported as all zeros.
func TestEvents_UnknownAddress(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{Events: true})
	none := trustedLogin(1, "ann")
	none.Address = make([]byte, 16)
	six := trustedLogin(2, "ann")
	v6 := netip.MustParseAddr("2001:db8::1").As16()
	six.Address = v6[:]
	events := l.apply(create(none), create(six)).Events
	if events[0].Address.IsValid() || events[1].Address != netip.MustParseAddr("2001:db8::1") {
		t.Errorf("got %v and %v", events[0].Address, events[1].Address)
	}
}
