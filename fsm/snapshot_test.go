package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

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
			if l.index%2 == 0 {
				l.m.PackAll()
			}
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
	m.CheckLoginThrottle(try("10.0.0.1", 1).GetTakeAttempt(), 0)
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
					operation("psetex", "lock", "5000", "mine"), operation("zadd", "z", "1.5",
						"a"), operation("xadd", "events", "1-1", "a", "b"),
					operation("xadd", "empty", "maxlen", "0", "7", "a", "b")),
			}}),
	} {
		l.must(c)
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

// rawRecord is an encoded record.
type rawRecord []byte

func (r rawRecord) SizeVT() int { return len(r) }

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

// Quotas follow the size of the disks, so a snapshot must not exceed the accounted memory.
func TestSnapshot_HasNameOfCollectionOnce(t *testing.T) {
	t.Parallel()
	const elements = 50_000
	a, name := newShop(t, fsm.Options{}), noise(1, 65_000)
	a.done(operation("rpush", append([]string{name}, make([]string, elements)...)...))
	if got := len(snapshotOf(t, a.m)); got > 2*len(name)+4*elements {
		t.Errorf("the snapshot has %d bytes, and the state counts %d", got, a.m.MemoryBytes())
	}
	a.reinstall()
	got := a.dryRunUnlocked(transaction(1, operation("llen", name), operation("randomkey"))).Replies
	if got[0].Int != elements || got[1].Str != name {
		t.Errorf("the restored key has %d elements and a name of %d bytes", got[0].Int, len(got[1].Str))
	}
}
