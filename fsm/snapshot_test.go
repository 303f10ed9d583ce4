package fsm_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/session"
)

// Snapshots written during later applies and concurrent reads have the same bytes as if the state had been idle.
func TestSnapshot_IsolatedFromConcurrentEntries(t *testing.T) {
	t.Parallel()
	l, h := newLog(t, fsm.Options{RemovalsPerEntry: 3}), newHistory(11)
	stop := make(chan struct{})
	var readers, writers sync.WaitGroup
	readers.Add(1)
	go func() {
		defer readers.Done()
		r := newHistory(12)
		r.made = 500
		for {
			select {
			case <-stop:
				return
			default:
				readSomething(l.m, r)
			}
		}
	}()
	for range 40 {
		for range 5 {
			l.clock += h.advance()
			noteVersions(h, l.apply(h.entry()...))
		}
		want := snapshotOf(t, l.m)
		s := l.m.Snapshot()
		writers.Add(1)
		go func() {
			defer writers.Done()
			defer s.Release()
			for range 3 {
				var got bytes.Buffer
				if _, err := s.WriteTo(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
					t.Errorf("the snapshot at %d has changed (%v)", s.Index(), err)
				}
			}
		}()
		if h.chance(30) {
			writers.Wait()
		}
	}
	writers.Wait()
	close(stop)
	readers.Wait()
}

func readSomething(m *fsm.Machine, h *history) {
	m.SessionByKey(keyOf(h.known()))
	m.SessionByID(idOf(h.known()))
	m.ListSessions(h.filter(), h.Uint64N(50), 0, 10, 20)
	m.User(pick(h, historyUsers))
	m.ListUsers("b", 3)
	m.Policies()
	m.NextDeadlineMS()
	m.Stats()
	m.HasAdmin()
	m.LoginThrottleDelay(
		netip.AddrFrom4([4]byte{10, 0, 0, 1}),
		1,
		fsm.AttemptLimit{Attempts: 3, Window: time.Second},
		fsm.AttemptLimit{},
		0,
	)
}

// sample returns a snapshot of a random history, plus one record of each kind.
func sample(t testing.TB) []byte {
	t.Helper()
	l, h := newLog(t, fsm.Options{RemovalsPerEntry: 1, Self: firstNode}), newHistory(1)
	isVaried := func(st fsm.Stats) bool {
		return st.Sessions > 10 && st.Users > 2 && st.UsersWithoutAccount != 0 && st.Policies > 2
	}
	for !isVaried(l.m.Stats()) {
		if l.index > 50_000 {
			t.Fatal("the history never came to a state with users, sessions and policies in it")
		}
		l.clock += h.advance()
		noteVersions(h, l.apply(h.entry()...))
	}
	oneOfEach(l)
	permanent, _, _ := l.m.ListSessions(session.Filter{Permanent: true}, 0, 0, 1, fsm.MaxScan)
	st := l.m.Stats()
	keys, _ := l.m.SealKeys()
	seals := slices.ContainsFunc(keys, func(k fsm.SealKey) bool { return k.Uses > 0 }) && len(l.m.SealKeyHolders()) > 0
	if len(permanent) == 0 || !seals || st.PendingPurges == 0 || st.AttemptCounters == 0 || st.IdempotencyRecords == 0 ||
		st.GraceSessions == 0 ||
		st.RetiredKeys == 0 {
		t.Fatalf("something is missing: permanent %d, sealed %v, %+v", len(permanent), seals, st)
	}
	return snapshotOf(t, l.m)
}

// oneOfEach makes a record of each kind.
func oneOfEach(l *log) {
	const first = 900_000 // beyond what histories make
	_, lastSeal := l.m.SealKeys()
	named := func(n int, user string) *fsmpb.CreateSession {
		c := trustedLogin(first+n, user)
		c.Policy = "sample"
		return c
	}
	permanent, repeated, sealing := named(0, "sample"), named(1, "sample"), named(2, "sample")
	permanent.Permanent = true
	repeated.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(first)), BodyHash: bytesOf(keyOf(first + 1))}
	sealing.Attributes = []*fsmpb.Attribute{{Name: "token", Value: sealedValue(lastSeal+1, 'a')}}
	known := named(20, "known")
	known.SubjectHash, known.SidHash = identityOf(1), identityOf(2)
	hour := l.clock - l.clock%3_600_000
	for _, c := range []*fsmpb.Command{
		putLimits(&fsmpb.PutLimits{MaxSessions: ptr(uint32(0)), Caller: system()}), putPolicy(allowing(timers("sample",
			3600_000, 0, 0))),
		sealCommand(putSealKey(lastSeal)), holdSealKeys("sample", lastSeal+1), create(permanent), create(repeated),
		create(sealing),
		rotate(rotationRequest(first+2, first+3)), takeAttempt(&fsmpb.TakeAttempt{UserHash: 1,
			PerUser: &fsmpb.AttemptLimit{Attempts: 3, WindowMs: 60_000}}),
		create(named(4, "sampled")), create(named(5, "sampled")), create(named(6, "sampled")),
		create(known), delegate(delegation(first+20, first+21)), endIdentity(&fsmpb.RevokeIdentity{
			SubjectHash: identityOf(3), TokenHash: bytesOf(idOf(first)), TokenExpiryMs: l.clock + 60_000, Caller: system(),
		}),
		reportMemory(1<<30, ""), chunk(&fsmpb.Chunk{Id: 1, Total: 9, Data: []byte("first")}),
		putSecret(&fsmpb.PutChallengeSecret{HourMs: hour, Secret: []byte("sealed")}),
		useChallenge(&fsmpb.UseChallenge{Hash: bytesOf(idOf(1000)), HourMs: hour, ExpiryMs: l.clock + 60_000}),
		revokeUser(&fsmpb.RevokeUserSessions{User: "sampled", Caller: system()}),
		putApplication(application("sample-shop", first+10)), transact(&fsmpb.Transact{
			Caller: callerKey(first + 10), Transactions: []*fsmpb.Transaction{
				transaction(first+11, setText(first, "ends", "shop/ann")), transaction(0, operation("del", sessionKey(first))),
				transaction(first+12, setText(first+1, "stays", "shop/ann"), operation("hset", sessionKey(first+2), "a", "b"),
					operation("psetex", fsm.EncodePlainKey("lock"), "5000", "mine"), operation("zadd", fsm.EncodePlainKey("z"), "1.5",
						"a")),
			}}),
	} {
		l.must(c)
	}
}

// wantRestoreRejected checks that Restore fails and keeps the old state.
func wantRestoreRejected(t *testing.T, m *fsm.Machine, data []byte) {
	t.Helper()
	before := snapshotOf(t, m)
	err := m.Restore(bytes.NewReader(data))
	if err == nil || !strings.HasPrefix(err.Error(), "restore state: ") {
		t.Fatalf("restored %d bytes of corrupt data: %v", len(data), err)
	}
	if !bytes.Equal(snapshotOf(t, m), before) {
		t.Fatalf("%v: and the old state has changed", err)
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
		wantRestoreRejected(t, l.m, flipped)
		wantRestoreRejected(t, l.m, data[:random.IntN(len(data))])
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
		t.Run(name, func(t *testing.T) { wantRestoreRejected(t, l.m, corrupt) })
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
	wantRestoreRejected(t, l.m, append(bytes.Clone(two[:headerEnd(two)]), one[headerEnd(one):]...))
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

type brokenWriter struct{ left int }

var errBroken = errors.New("disk is full")

func (w *brokenWriter) Write(p []byte) (int, error) {
	n := min(len(p), w.left)
	w.left -= n
	if n < len(p) {
		return n, errBroken
	}
	return n, nil
}

func TestSnapshot_ReportsWriteError(t *testing.T) {
	t.Parallel()
	data := sample(t)
	m := restored(t, data, fsm.Options{})
	s := m.Snapshot()
	for left := 0; left < len(data); left += 333 {
		if n, err := s.WriteTo(&brokenWriter{left: left}); !errors.Is(err, errBroken) || n != int64(left) {
			t.Fatalf("room for %d: wrote %d, %v", left, n, err)
		}
	}
	s.Release()
	s.Release()
	if _, err := s.WriteTo(&bytes.Buffer{}); err == nil {
		t.Fatal("a released snapshot was written")
	}
}

// Memory freed during a snapshot is reclaimed once the snapshot is released.
func TestSnapshot_ReleaseFreesMemory(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	for i := range 300 {
		l.must(create(trustedLogin(i, fmt.Sprintf("user-%d", i))))
	}
	s := l.m.Snapshot()
	for i := range 300 {
		l.must(revokeKey(i))
	}
	if st := l.m.Stats(); st.Sessions != 0 || st.UsersWithoutAccount != 0 || st.BlobBytes != 0 {
		t.Fatalf("left: %+v", st)
	}
	restoredOld := fsm.New(fsm.Options{})
	var old bytes.Buffer
	if _, err := s.WriteTo(&old); err != nil {
		t.Fatal(err)
	}
	s.Release()
	if err := restoredOld.Restore(&old); err != nil || restoredOld.Stats().Sessions != 300 {
		t.Fatalf("the snapshot holds %d sessions, %v", restoredOld.Stats().Sessions, err)
	}
	for i := range 300 {
		l.must(create(trustedLogin(1000+i, fmt.Sprintf("user-%d", i))))
	}
	if st := l.m.Stats(); st.Sessions != 300 {
		t.Fatalf("left: %+v", st)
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
		wantRestoreRejected(t, l.m, forged)
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; got > maxBytes {
			t.Errorf("%s: allocated %d bytes, want at most %d", name, got, maxBytes)
		}
	}
}

// rawRecord is an encoded record.
type rawRecord []byte

func (r rawRecord) SizeVT() int                                  { return len(r) }
func (r rawRecord) MarshalToSizedBufferVT(b []byte) (int, error) { return copy(b, r), nil }

// forge changes each record of one kind in a snapshot, and keeps the checksums valid.
func forge[M any, P interface {
	*M
	block.Record
	UnmarshalVT([]byte) error
}](t testing.TB, snapshot []byte, kind block.RecordKind, change func(P)) []byte {
	t.Helper()
	var out bytes.Buffer
	w := block.NewWriter(&out)
	err := block.Read(bytes.NewReader(snapshot), func(k block.RecordKind, record []byte) error {
		if k != kind {
			w.Write(k, rawRecord(record))
			return nil
		}
		m := P(new(M))
		err := m.UnmarshalVT(record)
		change(m)
		w.Write(k, m)
		return err
	})
	if _, closed := w.Close(); err != nil || closed != nil {
		t.Fatal(err, closed)
	}
	return out.Bytes()
}

func withoutIndex(t testing.TB, snapshot []byte) []byte {
	return forge(t, snapshot, block.Header, func(h *fsmpb.SnapshotHeader) { h.Index = 0 })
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
