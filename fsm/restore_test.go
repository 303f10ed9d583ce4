package fsm_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// wantRestoreRejected checks that Restore fails. It must leave an empty machine usable, and a copy of m unchanged
// unless it reports that the state is lost.
func wantRestoreRejected(t *testing.T, m *fsm.Machine, data []byte) {
	t.Helper()
	for _, m := range []*fsm.Machine{fsm.New(fsm.Options{}), restored(t, snapshotOf(t, m), fsm.Options{})} {
		before, hasApplied := snapshotOf(t, m), m.Index() > 0
		err := m.Restore(bytes.NewReader(data))
		if err == nil || !strings.HasPrefix(err.Error(), "restore state: ") {
			t.Fatalf("restored %d bytes of corrupt data: %v", len(data), err)
		}
		if hasApplied && errors.Is(err, fsm.ErrStateLost) && m.Summary().Loading {
			continue
		}
		if m.Summary().Loading || !bytes.Equal(snapshotOf(t, m), before) {
			t.Fatalf("%v: and the old state has changed", err)
		}
	}
}

// wantDamageDetected checks that the damage is also found before Restore could discard a state.
func wantDamageDetected(t *testing.T, m *fsm.Machine, data []byte) {
	t.Helper()
	wantRestoreRejected(t, m, data)
	if fsm.CopySnapshot(io.Discard, bytes.NewReader(data)) == nil {
		t.Fatalf("copied %d bytes of corrupt data", len(data))
	}
}

func TestRestore_RejectsCorruptSnapshot(t *testing.T) {
	t.Parallel()
	data := sample(t)
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	random := rand.New(rand.NewPCG(1, 1))
	for range 400 {
		flipped := bytes.Clone(data)
		flipped[random.IntN(len(data))] ^= 1 << random.IntN(8)
		wantDamageDetected(t, l.m, flipped)
		wantDamageDetected(t, l.m, data[:random.IntN(len(data))])
	}
	for name, corrupt := range map[string][]byte{
		"nothing":       nil,
		"another file":  []byte("SQLite format 3\x00 and so on, for a while"),
		"later version": append([]byte("HYDRAFSM\x7f\x00\x00\x00"), data[12:]...),
		"huge block":    append(bytes.Clone(data[:13]), 0xff, 0xff, 0xff, 0xff),
		"empty block":   append(bytes.Clone(data[:13]), 0, 0, 0, 0),
		"no trailer":    data[:len(data)-trailerBytes],
		"twice":         append(bytes.Clone(data[:len(data)-trailerBytes]), data[12:]...),
	} {
		t.Run(name, func(t *testing.T) { wantDamageDetected(t, l.m, corrupt) })
	}
}

// trailerBytes is the length of a snapshot's last block.
const trailerBytes = 5 + 4 + 4

// Two snapshots of the same shape: a block of one in the other passes every checksum but the trailer's.
func TestRestore_RejectsForeignBlock(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "ann")))
	one := snapshotOf(t, l.m)
	l.clock += 5000
	l.must(touch(1))
	two := snapshotOf(t, l.m)
	headerEnd := func(data []byte) uint32 { return 12 + 5 + binary.LittleEndian.Uint32(data[13:]) + 4 }
	wantDamageDetected(t, l.m, append(bytes.Clone(two[:headerEnd(two)]), one[headerEnd(one):]...))
	if err := l.m.Restore(bytes.NewReader(append(bytes.Clone(one[:headerEnd(one)]),
		one[headerEnd(one):]...))); err != nil {
		t.Fatal(err)
	}
}

func TestRestore_StopsAtTrailer(t *testing.T) {
	t.Parallel()
	data := sample(t)
	r := strings.NewReader(string(data) + "next section")
	m := fsm.New(fsm.Options{})
	if err := m.Restore(r); err != nil || r.Len() != len("next section") {
		t.Fatalf("%d bytes are left, %v", r.Len(), err)
	}
	if !bytes.Equal(snapshotOf(t, m), data) {
		t.Fatal("another state was restored")
	}
}

// readerWithHook calls a function before it returns the second half of its data.
func readerWithHook(data []byte, hook func()) io.Reader {
	half := len(data) / 2
	return io.MultiReader(bytes.NewReader(data[:half]), hookReader(hook), bytes.NewReader(data[half:]))
}

type hookReader func()

func (f hookReader) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// Not parallel: it measures the heap.
func TestRestore_HoldsOneStateAndShowsNoPartialOne(t *testing.T) {
	empty := testutil.LiveHeapBytes()
	a := newShop(t, fsm.Options{})
	a.fill(sessionsOfUsers(4000), 4000)
	oneState := testutil.LiveHeapBytes() - empty
	data, running := snapshotOf(t, a.m), a.m.Snapshot()
	defer running.Release()
	stored, clockMS := make(chan int, 1), a.m.ClockMS()
	err := a.m.Restore(readerWithHook(data, func() {
		go func() { stored <- a.m.Stats().Sessions }()
		if held := testutil.LiveHeapBytes() - empty - int64(cap(data)); held > oneState*3/4 {
			t.Errorf("halfway through, the heap has %d bytes; one state has %d", held, oneState)
		}
		if !a.m.Summary().Loading {
			t.Error("the summary does not say that the state is being loaded")
		}
		if got := a.m.ClockMS(); got != clockMS {
			t.Errorf("while the state is locked, the clock is %d, want %d", got, clockMS)
		}
	}))
	if err != nil || a.m.Summary().Loading {
		t.Fatalf("got %v and %+v", err, a.m.Summary())
	}
	if got := <-stored; got != 4001 {
		t.Errorf("a concurrent read saw %d sessions, want 4001", got)
	}
	if _, err := running.WriteTo(io.Discard); session.CodeOf(err) != session.CodeUnavailable {
		t.Errorf("a snapshot of the discarded state: %v, want unavailable", err)
	}
}

// A lapse covers only sessions that had already expired. One in the future would end active sessions.
func TestRestore_RejectsFutureLapse(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.apply()
	data := snapshotOf(t, l.m)
	for _, inactivity := range []bool{false, true} {
		for _, c := range []struct {
			lapsed, span int64
			isValid      bool
		}{
			{start - 1000, 1000, true}, {start - 999, 1000, false}, {start + 1, 1000, false}, {start - 1000, 0, false}, {-1,
				1000, false}, {-2, 1000, false},
		} {
			forged := forge(t, data, block.Header, func(h *fsmpb.SnapshotHeader) {
				p := h.PolicyStates[0]
				p.Idle = &fsmpb.Lapse{UntilMs: c.lapsed, SpanMs: c.span}
				if inactivity {
					p.Idle, p.Inactivity = nil, p.Idle
				}
			})
			if !c.isValid {
				wantRestoreRejected(t, l.m, forged)
			} else if err := fsm.New(fsm.Options{}).Restore(bytes.NewReader(forged)); err != nil {
				t.Errorf("lapsed %d, span %d: %v", c.lapsed-start, c.span, err)
			}
		}
	}
}

// Versions and session numbers beyond their counters are rejected, because the next change would reuse them.
func TestRestore_RejectsFutureVersions(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.must(putPolicy(timers("default", 3600_000, 0, 0)))
	l.must(putUser(account("ann", "$hash")))
	l.must(putLimits(&fsmpb.PutLimits{MaxSessions: ptr(uint32(77)), Caller: system()}))
	limits := l.index
	l.must(create(trustedLogin(1, "bob")))
	l.must(create(trustedLogin(2, "bob")))
	data := snapshotOf(t, l.m)
	header := func(change func(*fsmpb.SnapshotHeader)) []byte { return forge(t, data, block.Header, change) }
	sessions := func(change func(*fsmpb.SnapshotSession)) []byte { return forge(t, data, block.Sessions, change) }
	for name, corrupt := range map[string][]byte{
		"a policy's version":  header(func(h *fsmpb.SnapshotHeader) { h.Cluster.Policies[0].Version = limits + 1 }),
		"the limits' version": header(func(h *fsmpb.SnapshotHeader) { h.Cluster.Limits.Version++ }),
		"a user's version": forge(t, data, block.Users, func(u *fsmpb.SnapshotUser) {
			if u.User.Account != nil {
				u.User.Account.Version = limits + 1
			}
		}),
		"a number twice":            sessions(func(s *fsmpb.SnapshotSession) { s.Session.Number = 1 }),
		"numbers against the order": sessions(func(s *fsmpb.SnapshotSession) { s.Session.Number = 3 - s.Seq }),
		"a future sequence number":  sessions(func(s *fsmpb.SnapshotSession) { s.Seq++ }),
		"invalid UTF-8":             sessions(func(s *fsmpb.SnapshotSession) { s.Session.UserAgent = "a\xffn" }),
	} {
		t.Run(name, func(t *testing.T) {
			if bytes.Equal(corrupt, data) {
				t.Fatal("the snapshot was not modified")
			}
			wantRestoreRejected(t, l.m, corrupt)
		})
	}
}

func TestRestore_RejectsInvalidUTF8(t *testing.T) {
	t.Parallel()
	m, broken := fsm.New(fsm.Options{}), map[string]bool{}
	for _, golden := range goldenLogs(t, func(string, []byte, *fsmpb.Result) {}) {
		data := snapshotOf(t, golden.m)
		// corrupt breaks the first string of a field that is not tested yet.
		var field string
		corrupt := func(record proto.Message) {
			walkStrings(record.ProtoReflect(), func(name protoreflect.FullName, set func(string)) {
				if path := fmt.Sprintf("%s of %T", name, record); field == "" && !broken[path] {
					field, broken[path] = path, true
					set("a\xffn")
				}
			})
		}
		for {
			field = ""
			forged := forge(t, data, block.Users, func(u *fsmpb.SnapshotUser) { corrupt(u) })
			forged = forge(t, forged, block.Sessions, func(s *fsmpb.SnapshotSession) { corrupt(s) })
			if field == "" {
				break
			}
			if m.Restore(bytes.NewReader(forged)) == nil {
				t.Errorf("restored invalid UTF-8 in %s", field)
			}
		}
	}
	if len(broken) < 16 {
		t.Errorf("tested only %v, want at least 16 strings", broken)
	}
}

// Not parallel: it measures the allocations of the process.
func TestRestore_BoundsMemoryOfForgedRecords(t *testing.T) {
	const fields, maxBytes = 1 << 20, 24 << 20
	l := newLog(t, fsm.Options{})
	l.must(create(trustedLogin(1, "bob")))
	data := snapshotOf(t, l.m)
	attributes := slices.Repeat([]*fsmpb.Attribute{{}}, fields)
	for name, forged := range map[string][]byte{
		"header": forge(t, data, block.Header, func(h *fsmpb.SnapshotHeader) {
			h.Cluster.SealKeys = slices.Repeat([]*fsmpb.StoredSealKey{{}}, fields)
		}),
		"user":    forge(t, data, block.Users, func(u *fsmpb.SnapshotUser) { u.User.Preferences = attributes }),
		"session": forge(t, data, block.Sessions, func(s *fsmpb.SnapshotSession) { s.Session.Attributes = attributes }),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := fsm.New(fsm.Options{}).Restore(bytes.NewReader(forged))
		runtime.ReadMemStats(&after)
		if err == nil {
			t.Errorf("%s: restored", name)
		}
		if got := after.TotalAlloc - before.TotalAlloc; got > maxBytes {
			t.Errorf("%s: allocated %d bytes, want at most %d", name, got, maxBytes)
		}
	}
}

func TestRestore_AcceptsGrowthBeyondImportBounds(t *testing.T) {
	t.Parallel()
	l := restoringLog(t, fsm.Options{})
	l.must(importRevisions(&fsmpb.ImportRevisions{Origin: "source", Policies: []*fsmpb.StoredRevisions{
		{Policy: "default", Lifetimes: []*fsmpb.StoredLifetime{{UntilMs: start + 60_000, LifetimeMs: 1000}}},
	}}))
	l.must(
		importUsers(&fsmpb.ImportUsers{Origin: "source", Users: []*fsmpb.StoredUser{{Name: "bob", LastNumber: 1 << 60}}}))
	l.apply(finishImport("source", 0, 0), create(trustedLogin(1, "bob")))
	r, _ := restored(t, snapshotOf(t, l.m), fsm.Options{}).SessionByKey(keyOf(1))
	if r.Number != 1<<60+1 || r.CreatedMS != start+60_001 {
		t.Errorf("got number %d, created at %d", r.Number, r.CreatedMS)
	}
}

// Restore rejects key histories that Apply cannot produce.
func TestRestore_RejectsInvalidKeyHistory(t *testing.T) {
	t.Parallel()
	l := rotating(t)
	for i := 1; i <= 3; i++ {
		l.must(rotate(rotationRequest(i, i+1)))
	}
	data := snapshotOf(t, l.m)
	with := func(change func(retired []*fsmpb.RetiredKey)) []byte {
		return forge(t, data, block.Sessions, func(s *fsmpb.SnapshotSession) { change(s.Session.Retired) })
	}
	for name, corrupt := range map[string][]byte{
		"twice the same retired key": with(func(k []*fsmpb.RetiredKey) { k[1].Hash = k[0].Hash }),
		"its own key is retired":     with(func(k []*fsmpb.RetiredKey) { k[1].Hash = bytesOf(keyOf(4)) }),
		"an endless grace":           with(func(k []*fsmpb.RetiredKey) { k[2].GraceMs = start + 3600_001 }),
		"graces that fall":           with(func(k []*fsmpb.RetiredKey) { k[0].GraceMs++ }),
	} {
		t.Run(name, func(t *testing.T) {
			if bytes.Equal(corrupt, data) {
				t.Fatal("the snapshot was not modified")
			}
			wantRestoreRejected(t, l.m, corrupt)
		})
	}
}

// A forgery is a snapshot with one invalid field in the records of one kind.
type forgery struct {
	kind     block.RecordKind
	field    string
	snapshot []byte
}

// forgeHeaders returns a forgery for the header's counters and for each small table that the header holds.
func forgeHeaders(t *testing.T, data []byte) []forgery {
	t.Helper()
	type header = fsmpb.SnapshotHeader
	var all []forgery
	for field, change := range map[string]func(*header){
		"history":                          func(h *header) { h.History = 0 },
		"attempt_serial":                   func(h *header) { h.AttemptSerial = 1 << 63 },
		"cluster.version":                  func(h *header) { h.Cluster.Version = 1 << 63 },
		"migration.phase":                  func(h *header) { h.Migration = &fsmpb.MigrationState{Phase: 99} },
		"policy_states.index":              func(h *header) { h.PolicyStates[0].Index = 1 << 8 },
		"policy_states.latest_creation_ms": func(h *header) { h.PolicyStates[0].LatestCreationMs = -1 },
		"seal_holders.node":                func(h *header) { h.SealHolders[0].Node = "" },
		"challenge_secrets.hour_ms":        func(h *header) { h.ChallengeSecrets[0].HourMs++ },
		"leases.node":                      func(h *header) { h.Leases = []*fsmpb.StoredLease{{Name: "backup"}} },
		"activity.removals":                func(h *header) { h.Activity[0].Removals = nil },
		"memory_reports.bytes":             func(h *header) { h.MemoryReports = []*fsmpb.MemoryReport{{Node: "a"}} },
		"declared_key_ids":                 func(h *header) { h.DeclaredKeyIds = []byte("short") },
	} {
		all = append(all, forgery{block.Header, field, forge(t, data, block.Header, change)})
	}
	return all
}

// forgeRecords returns a forgery for each kind of record that follows the header.
func forgeRecords(t *testing.T, data []byte) []forgery {
	t.Helper()
	expiring := func(kind block.RecordKind, field string, change func(*fsmpb.ExpiringRecord)) forgery {
		return forgery{kind, field, forge(t, data, kind, change)}
	}
	return []forgery{
		{block.Chunks, "node", forge(t, data, block.Chunks, func(m *fsmpb.StagedChunk) { m.Node = "" })},
		{block.Users, "serial", forge(t, data, block.Users, func(m *fsmpb.SnapshotUser) { m.Serial = 0 })},
		{block.Sessions, "seq", forge(t, data, block.Sessions, func(m *fsmpb.SnapshotSession) { m.Seq = 0 })},
		{block.Keys, "db", forge(t, data, block.Keys, func(m *fsmpb.StoredKey) { m.Db = 1 << 20 })},
		{block.Tombstones, "reads", forge(t, data, block.Tombstones, func(m *fsmpb.Tombstone) { m.Reads = 256 })},
		expiring(block.Idempotency, "digest", func(m *fsmpb.ExpiringRecord) { m.Digest = nil }),
		expiring(block.Attempts, "number", func(m *fsmpb.ExpiringRecord) { m.Number = 0 }),
		expiring(block.KnownNetworks, "key", func(m *fsmpb.ExpiringRecord) { m.Key = nil }),
		expiring(block.KnownNetworks, "number", func(m *fsmpb.ExpiringRecord) { m.Number = 1 << 32 }),
		expiring(block.UsedChallenges, "key", func(m *fsmpb.ExpiringRecord) { m.Key = nil }),
		expiring(block.LogoutTokens, "expiry_ms", func(m *fsmpb.ExpiringRecord) { m.ExpiryMs = -1 }),
		expiring(block.SetupLinks, "number", func(m *fsmpb.ExpiringRecord) { m.Number = 4 }),
		expiring(block.SetupLinks, "digest", func(m *fsmpb.ExpiringRecord) { m.Digest = nil }),
		expiring(block.SeenUsers, "expiry_ms", func(m *fsmpb.ExpiringRecord) { m.ExpiryMs = -1 }),
	}
}

func TestRestore_ErrorNamesKindFieldAndReason(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	oneOfEach(l)
	attempt := l.must(try("192.0.2.1", 1)).GetAttempt()
	l.must(commandOf(&fsmpb.RefundAttempt{Attempt: attempt, Correct: true})) // makes the network known
	l.must(issueSetupLink(&fsmpb.IssueSetupLink{
		User: "ada", TokenHash: bytesOf(keyOf(1)), SecondFactor: true, Caller: system(),
	}))
	l.must(create(&fsmpb.CreateSession{
		KeyHash: bytesOf(keyOf(1)), Id: bytesOf(idOf(1)), User: "ada", External: &fsmpb.ExternalLogin{},
	}))
	data := snapshotOf(t, l.m)

	forged := map[block.RecordKind]bool{}
	for _, f := range append(forgeHeaders(t, data), forgeRecords(t, data)...) {
		forged[f.kind] = true
		err := fsm.New(fsm.Options{}).Restore(bytes.NewReader(f.snapshot))
		if err == nil {
			t.Errorf("%v: restored an invalid %s", f.kind, f.field)
			continue
		}
		want := fmt.Sprintf("(%v): %s: ", f.kind, f.field)
		if _, reason, _ := strings.Cut(err.Error(), want); reason == "" {
			t.Errorf("got %q, want %q and a reason", err, want)
		}
	}
	for kind := block.Header; kind <= block.KindCount; kind++ {
		if !forged[kind] {
			t.Errorf("no case forges a record of the kind %q", kind)
		}
	}
}
