package fsm_test

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

var modelSeeds = flag.Int("model.seeds", testutil.Count(6, 25), "how many random histories are compared with the model")

// seeds returns how many random histories a test runs.
func seeds() uint64 { return uint64(*modelSeeds) }

// respond sets the session payload of a result.
func (m *model) respond(s *modelSession, r *fsmpb.Result) {
	st := &fsmpb.SessionState{
		Id: bytes.Clone(s.id[:]), Number: s.number, Seq: s.seq, CreatedMs: s.created, LastUseMs: s.lastUse,
		AbsoluteExpiryMs: zeroIfNever(s.publicAbsoluteExpiry()), DeadlineMs: zeroIfNever(s.publicDeadline()), Label: s.label,
		IdleMs: s.idle(), WindowMs: s.window(), InactivityMs: s.inactivity(), LastActivityMs: s.activity,
		NoTickle: s.policy.noTickle, Permanent: s.permanent, BindAddress: s.binding(), User: s.user.name,
		Policy: s.policy.name,
		Roles:  sortedRoles(s.effectiveRoles()),
		Rotate: s.shouldRotate(), AuthMs: s.auth, Methods: sortedMethods(s.methods), AttributesVersion: s.version,
		UserAgent:       s.agent,
		AttributesWrite: fsmpb.AttributesWriter_ATTRIBUTES_WRITER_SERVICE, AttributesLocal: s.policy.local,
	}
	st.Audience = string(contract.PolicyAudience(s.policy.name))
	if s.user.app != nil {
		st.Audience = "redis"
	}
	if s.address != "" {
		st.Address = []byte(s.address)
	}
	if s.parent != nil {
		st.Parent = s.parent.id[:]
	}
	if s.policy.bearer {
		st.AttributesWrite = fsmpb.AttributesWriter_ATTRIBUTES_WRITER_BEARER
	}
	for _, name := range slices.Sorted(maps.Keys(s.attributes)) {
		st.Attributes = append(st.Attributes, &fsmpb.Attribute{Name: name, Value: []byte(s.attributes[name])})
	}
	r.Payload = &fsmpb.Result_Session{Session: st}
}

func sortedMethods(methods []fsmpb.Method) (out []fsmpb.Method) {
	for _, m := range []fsmpb.Method{fsmpb.Method_METHOD_DELEGATION, fsmpb.Method_METHOD_DIRECTORY,
		fsmpb.Method_METHOD_PASSWORD,
		fsmpb.Method_METHOD_SERVICE} {
		if slices.Contains(methods, m) {
			out = append(out, m)
		}
	}
	return out
}

// sortedRoles orders by name, as the domain does.
func sortedRoles(roles []fsmpb.Role) (out []fsmpb.Role) {
	for _, r := range []fsmpb.Role{admin, service, plain} {
		if slices.Contains(roles, r) {
			out = append(out, r)
		}
	}
	return out
}

// asResult converts a read to the form of a result.
func asResult(r fsm.SessionRecord) *fsmpb.SessionState {
	st := &fsmpb.SessionState{
		Id: bytes.Clone(r.ID[:]), Number: r.Number, Seq: r.Seq, CreatedMs: r.CreatedMS, LastUseMs: r.LastUseMS,
		AbsoluteExpiryMs: r.AbsoluteExpiryMS, DeadlineMs: r.DeadlineMS, IdleMs: r.IdleMS, WindowMs: r.WindowMS, User: r.User,
		Policy: r.Policy, Rotate: r.Rotate, AuthMs: r.AuthMS, AttributesVersion: r.AttributesVersion, UserAgent: r.UserAgent,
		AttributesWrite: fsmpb.AttributesWriter_ATTRIBUTES_WRITER_SERVICE, AttributesLocal: r.AttributesLocal,
		InactivityMs: r.InactivityMS, LastActivityMs: r.LastActivityMS, NoTickle: r.NoTickle, Permanent: r.Permanent,
		BindAddress: map[session.AddressBinding]fsmpb.AddressBinding{"off": 1, "log": 2, "strict": 3}[r.BindAddress],
		Audience:    string(r.Audience),
	}
	if r.AttributesWrite == session.WriteByBearer {
		st.AttributesWrite = fsmpb.AttributesWriter_ATTRIBUTES_WRITER_BEARER
	}
	if r.Address.IsValid() {
		a := r.Address.As16()
		st.Address = a[:]
	}
	st.Label = r.Label
	if !r.Parent.IsZero() {
		st.Parent = r.Parent[:]
	}
	for _, role := range r.Roles {
		st.Roles = append(st.Roles, map[session.Role]fsmpb.Role{"admin": admin, "service": service, "user": plain}[role])
	}
	for _, method := range r.Methods {
		st.Methods = append(st.Methods, map[session.Method]fsmpb.Method{"password": 1, "service": 2, "directory": 3,
			"delegation": fsmpb.Method_METHOD_DELEGATION}[method])
	}
	for _, a := range r.Attributes {
		st.Attributes = append(st.Attributes, &fsmpb.Attribute{Name: a.Name, Value: a.Value})
	}
	return st
}

func TestMachine_MatchesModel(t *testing.T) {
	t.Parallel()
	compareWithModel(t, func(*history) {})
}

func TestMachine_MatchesModelUnderLimits(t *testing.T) {
	t.Parallel()
	compareWithModel(t, func(h *history) { h.crowd = true })
}

func TestMachine_MatchesModelAfterMigration(t *testing.T) {
	t.Parallel()
	compareWithModel(t, func(h *history) { h.filled = true })
}

func compareWithModel(t *testing.T, prepare func(*history)) {
	for seed := range seeds() {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			h := newHistory(seed)
			prepare(h)
			ends := 1 + h.IntN(6)
			l, want := newLog(t, fsm.Options{RemovalsPerEntry: ends, HashSeed: seed, Self: firstNode}), newModel(ends)
			for range 300 {
				l.clock += h.advance()
				h.follow(l.m)
				commands := h.entry()
				l.origin = pick(h, historyNodes)
				want.origin = l.origin
				l.ends = 0
				if h.chance(20) {
					l.ends = uint32(1 + h.IntN(20))
				}
				want.entryEnds = int(l.ends)
				applied := l.apply(commands...)
				if l.index%(1+seed%3) == 0 { // some seeds leave chunks partly packed
					l.m.PackAll()
				}
				noteVersions(h, applied)
				results, ended := want.apply(l.index, l.clock, commands)
				compareApplied(t, applied, commands, results, ended)
				want.origin = firstNode()
				if h.chance(20) {
					compareReads(t, h, l.m, want)
				}
				if h.chance(5) {
					l.m = restored(t, snapshotOf(t, l.m), fsm.Options{RemovalsPerEntry: ends, HashSeed: h.Uint64(), Self: firstNode})
				}
			}
		})
	}
}

func compareApplied(
	t *testing.T,
	got *fsm.ApplyResult,
	commands []*fsmpb.Command,
	results []*fsmpb.Result,
	ended []fsm.EndedSession,
) {
	t.Helper()
	if !slices.Equal(got.Ended, ended) {
		t.Fatalf("entry %d ended\n%+v, want\n%+v", got.Index, got.Ended, ended)
	}
	for i, want := range results {
		r := got.Batches[0].Results[i]
		if f := r.Rejection; f.GetCode() == string(session.CodeInvalid) {
			if f.Field == "" || f.Message == "" {
				t.Fatalf("entry %d, command %d: %v\nrejection lacks the field or the reason: %v", got.Index, i, commands[i], f)
			}
			if want.GetRejection().GetField() == "" { // the model knows that a command is malformed, but not where
				f.Field = ""
			}
		}
		if !proto.Equal(withoutMessages(r), want) {
			t.Fatalf("entry %d, command %d: %v\n got %v\nwant %v", got.Index, i, commands[i], r, want)
		}
	}
}

func compareReads(t *testing.T, h *history, got *fsm.Machine, want *model) {
	t.Helper()
	for n := range h.made {
		s := want.liveByKey(bytesOf(keyOf(n)))
		r, ok := got.SessionByKey(keyOf(n))
		compareSession(t, want, s, r, ok, bytesOf(keyOf(n)))
		superseded, ok := got.SessionBySupersededKey(keyOf(n))
		if s := want.bySupersededKey(bytesOf(keyOf(n))); ok != (s != nil) || (ok && superseded.ID != s.id) {
			t.Fatalf("key %d is superseded: %v, want %v", n, ok, s != nil)
		}
		s = want.byID(bytesOf(idOf(n)))
		if !want.serves(s) {
			s = nil
		}
		r, ok = got.SessionByID(idOf(n))
		compareSession(t, want, s, r, ok, nil)
	}
	for range 5 {
		compareList(t, h, got, want)
	}
	compareUsers(t, got, want)
	compareValues(t, h, got, want)
	at, ok := got.NextDeadlineMS()
	if wantAt, wantOK := want.nextDeadline(); ok != wantOK || (ok && at != wantAt) {
		t.Fatalf("next deadline %d %v, want %d %v", at, ok, wantAt, wantOK)
	}
	if l := got.Limits(); l.MaxSessions != want.limits.total || string(l.OnLimit) != onLimitNames[want.limits.onLimit] ||
		l.Version != want.limitsVersion {
		t.Fatalf("limits %+v, want %+v of version %d", l, want.limits, want.limitsVersion)
	}
	moving := want.migration
	moving.Accounts, moving.Sessions = want.accounts(), len(want.sessions)
	if got.MigrationStatus() != moving || got.RestoreGeneration() != want.history {
		t.Fatalf("moving %+v of history %d, want %+v of %d", got.MigrationStatus(), got.RestoreGeneration(), moving,
			want.history)
	}
	retired := 0
	for _, s := range want.sessions {
		retired += len(s.retired)
	}
	compareExports(t, got, want)
	compareSeals(t, got, want)
	compareChallenges(t, got, want)
	compareLeases(t, got, want)
	compareNetworks(t, got, want)
	st := got.Stats()
	if st.RetiredKeys != retired {
		t.Fatalf("%d retired keys, want %d", st.RetiredKeys, retired)
	}
	if st.Sessions != len(want.of(want.knows)) || st.PendingPurges != len(want.purges) ||
		st.Users+st.UsersWithoutAccount != len(want.users) ||
		st.IdempotencyRecords != len(want.repeats) ||
		st.AttemptCounters != len(want.counters) ||
		st.UsedChallenges != len(want.used) {
		t.Fatalf(
			"stats %+v, want %d sessions, %d reaps, %d users, %d repeats, %d counters",
			st,
			len(want.sessions),
			len(want.purges),
			len(want.users),
			len(want.repeats),
			len(want.counters),
		)
	}
}

func compareSeals(t *testing.T, got *fsm.Machine, want *model) {
	t.Helper()
	keys, last := got.SealKeys()
	if last != want.lastSealKey || len(keys) != len(want.sealKeys) {
		t.Fatalf("seal keys %+v, last %d; want %v, last %d", keys, last, want.sealKeys, want.lastSealKey)
	}
	for i, k := range keys {
		if k.ID != want.sealKeys[i] || k.Uses != want.sealUses(k.ID) {
			t.Fatalf("seal key %+v, want %d with %d uses", k, want.sealKeys[i], want.sealUses(k.ID))
		}
	}
	if fmt.Sprint(got.SealKeyHolders()) != fmt.Sprint(want.holders) {
		t.Fatalf("holders %v, want %v", got.SealKeyHolders(), want.holders)
	}
}

func compareChallenges(t *testing.T, got *fsm.Machine, want *model) {
	t.Helper()
	for hour := range historyHours {
		at := historyHour(int64(hour))
		secret, known := got.ChallengeSecret(at)
		i := slices.IndexFunc(want.secrets, func(s modelSecret) bool { return s.hour == at })
		if known != (i >= 0) || (known && string(secret) != want.secrets[i].secret) {
			t.Fatalf("secret of %d: %q %v, want %v", at, secret, known, want.secrets)
		}
	}
}

func compareNetworks(t *testing.T, got *fsm.Machine, want *model) {
	t.Helper()
	for _, text := range []string{"10.0.0.0", "10.0.0.1", "10.0.0.2", "10.0.0.3", "2001:db8::9", "2001:db8:0:1::9",
		"2001:db8:1::9", "2001:db8:1:1::9"} {
		address := netip.MustParseAddr(text)
		raw := address.As16()
		k, _ := countersOf(raw[:], 0)
		if _, known := got.LastUserOfNetwork(address); known != (want.networks[k.address] > want.clock) {
			t.Fatalf("the network of %s is known: %v; want the contrary", text, known)
		}
	}
}

func compareSession(t *testing.T, m *model, s *modelSession, r fsm.SessionRecord, ok bool, key []byte) {
	t.Helper()
	if ok != (s != nil) {
		t.Fatalf("session is there: %v, want %v (%+v)", ok, s != nil, s)
	}
	if s == nil {
		return
	}
	var want fsmpb.Result
	m.respond(s, &want)
	if key != nil {
		m.hint(key, s, &want)
	}
	if s.isAnonymous() {
		want.GetSession().User = ""
	}
	if r.Anonymous != s.isAnonymous() || (r.Application != "") != (s.value != nil) {
		t.Fatalf("read %+v, want %+v", r, s)
	}
	if decoded := asResult(fsm.SessionRecordFromResult(&want)); !proto.Equal(decoded, want.GetSession()) {
		t.Fatalf("RecordOf gives\n%v, want\n%v", decoded, want.GetSession())
	}
	if !proto.Equal(asResult(r), want.GetSession()) {
		t.Fatalf("read\n%v, want\n%v", asResult(r), want.GetSession())
	}
}

func compareList(t *testing.T, h *history, got *fsm.Machine, m *model) {
	t.Helper()
	f := h.filter()
	var want []uint64
	for _, s := range m.sessions {
		a := f.ClientAddress.As16
		if m.serves(s) && s.permanent == f.Permanent && (f.User == "" || s.user.name == f.User) &&
			(f.Policy == "" || s.policy.name == f.Policy) &&
			(!f.ClientAddress.IsValid() || s.address == string(bytesOf16(a()))) &&
			(f.IdleLongerThan == 0 || m.clock-s.lastUse > f.IdleLongerThan.Milliseconds()) {
			want = append(want, s.seq)
		}
	}
	var seqs []uint64
	after := uint64(0)
	for rounds := 0; ; rounds++ {
		items, next, done := got.ListSessions(f, after, 0, 1+h.IntN(4), 2+h.IntN(6))
		for _, r := range items {
			seqs = append(seqs, r.Seq)
		}
		if done {
			break
		}
		// A cursor may name a session that has ended since: any number serves.
		if next < after || rounds > 2000 {
			t.Fatalf("list does not move on from %d", after)
		}
		after = next
	}
	if !slices.Equal(seqs, want) {
		t.Fatalf("list %+v\n got %v\nwant %v", f, seqs, want)
	}
	compareFromAnywhere(t, h, got, f, want)
	compareBackwards(t, h, got, f, want)
}

// compareFromAnywhere starts a list after a sequence number whose session may be gone or not in the list.
func compareFromAnywhere(t *testing.T, h *history, got *fsm.Machine, f session.Filter, want []uint64) {
	t.Helper()
	last := got.LastSessionSeq()
	after, limit := h.Uint64N(last+1), h.Uint64N(last+1)+1
	want = slices.DeleteFunc(slices.Clone(want), func(seq uint64) bool { return seq <= after || seq > limit })
	var seqs []uint64
	for at, done := after, false; !done; {
		var items []fsm.SessionRecord
		items, at, done = got.ListSessions(f, at, limit, 1+h.IntN(4), 2+h.IntN(6))
		for _, r := range items {
			seqs = append(seqs, r.Seq)
		}
	}
	if !slices.Equal(seqs, want) {
		t.Fatalf("list %+v from %d to %d\n got %v\nwant %v", f, after, limit, seqs, want)
	}
}

// compareBackwards starts a newest-first list before a sequence number whose session may be gone or not in the list.
func compareBackwards(t *testing.T, h *history, got *fsm.Machine, f session.Filter, want []uint64) {
	t.Helper()
	last := got.LastSessionSeq()
	for _, before := range []uint64{0, 1 + h.Uint64N(last+1)} {
		limit := h.Uint64N(last+1) + 1
		want := slices.DeleteFunc(slices.Clone(want), func(seq uint64) bool {
			return (before > 0 && seq >= before) || seq > limit
		})
		slices.Reverse(want)
		var seqs []uint64
		for at, done := before, false; !done; {
			var items []fsm.SessionRecord
			items, at, done = got.NewestSessions(f, at, limit, 1+h.IntN(4), 2+h.IntN(6))
			for _, r := range items {
				seqs = append(seqs, r.Seq)
			}
		}
		if !slices.Equal(seqs, want) {
			t.Fatalf("list %+v back from %d, of those to %d\n got %v\nwant %v", f, before, limit, seqs, want)
		}
	}
}

// compareValues compares what applications read.
func compareValues(t *testing.T, h *history, got *fsm.Machine, want *model) {
	t.Helper()
	for _, name := range slices.Sorted(maps.Keys(want.users)) { // the history's random numbers depend on the order
		u := want.users[name]
		a, ok := got.Application(name)
		if ok != (u.app != nil) || (ok && a.Realm != u.app.put.Settings.Realm) {
			t.Fatalf("application %q: %+v %v", name, a, ok)
		}
		if ok && a.Usage.UsersRecognised != want.recognisesUsers(u) {
			t.Fatalf("application %q: UsersRecognised is %t", name, a.Usage.UsersRecognised)
		}
		if ok && !slices.Equal(got.EvictionOrder(name), want.evictionOrder(u)) {
			t.Fatalf("application %q evicts %v, want %v", name, got.EvictionOrder(name), want.evictionOrder(u))
		}
		access := fsm.LocalRunOptions{Key: keyOf(h.keys[name])}
		if opened := got.AppSettingsByKey(access.Key); ok && opened != nil && opened.Name == name {
			compareKeys(t, h, want, u,
				func(op *fsmpb.Operation) fsm.DryRunResult { return got.DryRun(access, transaction(0, op)) })
		}
	}
}

// compareKeys compares GET, DBSIZE and SCAN in database 0.
func compareKeys(t *testing.T, h *history, want *model, of *modelUser, run func(*fsmpb.Operation) fsm.DryRunResult) {
	t.Helper()
	for n := range historyNames {
		k, got, text := want.lookup(of, 0, []byte(sessionKey(n))), run(operation("get", sessionKey(n))), ""
		if k.live != nil {
			text = k.live.value.text
		}
		end := want.tombstoneOf(k)
		needsLog := end != nil && !end.observed
		if k.foreign != (got.Err != nil) || (!k.foreign && (got.Replies[0].Str != text || got.NeedsLog != needsLog)) {
			t.Fatalf("key %d of %s: %+v, want %q and the tombstone %+v", n, of.name, got, text, end)
		}
	}
	all := want.of(func(s *modelSession) bool { return s.value != nil && s.value.of == of && s.value.database == 0 })
	if n := run(operation("dbsize")).Replies[0].Int; int(n) != len(all) {
		t.Fatalf("%d sessions of %s, want %d", n, of.name, len(all))
	}
	prefix := pick(h, []string{"", "sess:", "sess:1", "other:"})
	var keys, listed []string
	for _, s := range all {
		if want.alive(s) && strings.HasPrefix(s.value.name, prefix) {
			keys = append(keys, s.value.name)
		}
	}
	for cursor, more := "0", true; more; more = cursor != "0" {
		page := run(operation("scan", cursor, "match", prefix+"*", "count", fmt.Sprint(1+h.IntN(4)))).Replies[0]
		for _, key := range page.Elems[1].Elems {
			listed = append(listed, key.Str)
		}
		cursor = page.Elems[0].Str
	}
	if !slices.Equal(listed, keys) {
		t.Fatalf("%s lists %q, want %q", of.name, listed, keys)
	}
}

func bytesOf16(a [16]byte) []byte { return a[:] }

func compareUsers(t *testing.T, got *fsm.Machine, m *model) {
	t.Helper()
	var accounts []string
	for _, name := range slices.Sorted(maps.Keys(m.users)) {
		u := m.users[name]
		active := len(m.of(func(s *modelSession) bool { return s.user == u && !s.revoked && m.knows(s) }))
		r, ok := got.User(name)
		if !ok || r.NoAccount == u.stored || r.Disabled != u.disabled || r.PasswordHash != u.password ||
			r.MD5Login != u.md5 ||
			string(r.Verifier) != u.verifier ||
			r.Version != u.version ||
			r.Sessions != active ||
			!slices.Equal(r.Policies, u.policies) ||
			len(r.Roles) != len(sortedRoles(u.roles)) {
			t.Fatalf("user %q: %+v, want %+v with %d sessions", name, r, u, active)
		}
		preferences := map[string]string{}
		for _, p := range got.Preferences(name) {
			preferences[p.Name] = string(p.Value)
		}
		if !maps.Equal(preferences, u.preferences) {
			t.Fatalf("preferences of %q: %v, want %v", name, preferences, u.preferences)
		}
		if u.stored {
			accounts = append(accounts, name)
		}
	}
	var listed []string
	for after := ""; ; {
		page := got.ListUsers(after, 2)
		for _, u := range page {
			listed = append(listed, u.Name)
		}
		if len(page) == 0 {
			break
		}
		after = page[len(page)-1].Name
	}
	if !slices.Equal(listed, accounts) {
		t.Fatalf("accounts %v, want %v", listed, accounts)
	}
}

// withoutMessages strips the rejection message, which the model does not produce.
func withoutMessages(r *fsmpb.Result) *fsmpb.Result {
	for _, out := range r.GetTransact().GetOutcomes() {
		out.Loaded = nil
		if strings.HasPrefix(out.Error, malformedOperation+": ") {
			out.Error = malformedOperation
		}
	}
	if f := r.Rejection; f != nil {
		f.Message, f.Outdated = "", fsmpb.Outdated_OUTDATED_UNSPECIFIED
		if session.Code(f.Code) != session.CodeThrottled {
			f.RetryAfterMs = 0
		}
	}
	return r
}
