package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

func reportMemory(bytes int64, departed string) *fsmpb.Command {
	return &fsmpb.Command{Kind: &fsmpb.Command_ReportMemory{
		ReportMemory: &fsmpb.ReportMemory{Bytes: bytes, Departed: departed},
	}}
}

func TestReportMemory_KeepsTheSmallestNode(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	l.wantCode(reportMemory(-1, ""), session.CodeInvalid)
	for _, step := range []struct {
		node, departed string
		mib, budgetMiB int64
	}{
		{"a", "", 1024, 672}, {"b", "", 16384, 672}, {"c", "", 256, 16}, {"c", "", 512, 224},
		{"c", "", 4096, 672}, // a is now the smallest
		{"b", "c", 16384, 672}, {"b", "a", 16384, 13440},
	} {
		l.origin = step.node
		l.must(reportMemory(step.mib<<20, step.departed))
		l.reinstall()
		if got := l.m.MinMemoryNode().BudgetBytes(); got != step.budgetMiB<<20 {
			t.Errorf("%+v: got a budget of %d bytes", step, got)
		}
	}
}

func TestReportMemory_SmallStoreLimitsBudget(t *testing.T) {
	t.Parallel()
	l := newLog(t, fsm.Options{})
	report := reportMemory(1<<30, "")
	report.GetReportMemory().StoreBytes = 8 << 20
	l.must(report)
	l.reinstall()
	fillWithUsers(l)
	if got := l.m.MemoryBytes(); got > 1<<20 {
		t.Errorf("the state has %d bytes, want at most an eighth of the store", got)
	}
	report.GetReportMemory().StoreBytes /= 2
	l.must(report)
	got := l.do(create(trustedLogin(10_000, "ann"))).GetRejection()
	if !strings.Contains(got.GetMessage(), "maxmemory") {
		t.Errorf("got %v, want advice about the store", got)
	}
}

// A replica that counted other bytes after a restore would reject other commands.
func TestMemoryBytes_SurviveSnapshots(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Count(3, 20)) {
		l, h := newLog(t, fsm.Options{}), newHistory(seed)
		for range 20 {
			for range 50 {
				l.clock += h.advance()
				noteVersions(h, l.apply(h.entry()...))
			}
			want, wantOfUsers := l.m.MemoryBytes(), l.m.UserMemoryBytes()
			wantOfServices := l.m.ServiceBytes()
			l.reinstall()
			if got := l.m.ServiceBytes(); got != wantOfServices {
				t.Fatalf("seed %d, entry %d: services have %d bytes after a restore, want %d", seed, l.index, got, wantOfServices)
			}
			if got := l.m.UserMemoryBytes(); got != wantOfUsers {
				t.Fatalf("seed %d, entry %d: users have %d bytes after a restore, want %d", seed, l.index, got, wantOfUsers)
			}
			if l.m.MemoryBytes() != want {
				t.Fatalf("seed %d, entry %d: got %d bytes after a restore, want %d", seed, l.index, l.m.MemoryBytes(), want)
			}
		}
	}
}

// workload returns the command that stores the nth record.
type workload func(n int) *fsmpb.Command

func ofShop(op *fsmpb.Operation, n int) *fsmpb.Command {
	return transact(&fsmpb.Transact{Caller: callerKey(0), Transactions: []*fsmpb.Transaction{transaction(1000+n, op)}})
}

// noise returns bytes that do not compress.
func noise(n, length int) string {
	b := make([]byte, length)
	_, _ = rand.NewChaCha8(keyOf(n)).Read(b) // never fails
	return string(b)
}

func sessionsOfUsers(valueBytes int) workload {
	return func(n int) *fsmpb.Command {
		return ofShop(overwrite(n, noise(n, valueBytes), fmt.Sprint("shop/", n)), n)
	}
}

func plainKeys(valueBytes int) workload {
	return func(n int) *fsmpb.Command {
		return ofShop(operation("set", fmt.Sprint("cache:", n), noise(n, valueBytes), "ex", "600"), n)
	}
}

// fill applies the first count commands of a workload, without keeping the entries.
func (l *log) fill(w workload, count int) {
	l.t.Helper()
	l.applyEach(w, rand.New(rand.NewPCG(uint64(count), l.index)).Perm(count))
}

func (l *log) applyEach(w workload, numbers []int) {
	l.t.Helper()
	for batch := range slices.Chunk(numbers, 50) {
		var commands []*fsmpb.Command
		for _, n := range batch {
			commands = append(commands, w(n+1))
		}
		for _, r := range l.apply(commands...).Batches[0].Results {
			failed := r.GetTransact() != nil && fsm.TxOutcomeFromProto(r.GetTransact().Outcomes[0]).Err != nil
			if failed || codeOf(r) != codeOK {
				l.t.Fatalf("entry %d: %v", l.index, r)
			}
		}
		l.entries = nil
	}
}

// Data may use most of a node's memory, so no kind of it may take much more than it counts. Not parallel: it measures
// the heap.
func TestMemoryBytes_CoverTheHeap(t *testing.T) {
	const count, policies = 20_000, 16
	cases := map[string]workload{
		"sessions of users":  sessionsOfUsers(10),
		"anonymous sessions": func(n int) *fsmpb.Command { return ofShop(overwrite(n, "cart", ""), n) },
		"sessions of users with long names": func(n int) *fsmpb.Command {
			return ofShop(overwrite(n, "cart", fmt.Sprintf("shop/%0100d", n)), n)
		},
		"logins": func(n int) *fsmpb.Command { return create(trustedLogin(n, fmt.Sprint("user", n))) },
		"logins with addresses": func(n int) *fsmpb.Command {
			c := trustedLogin(n, fmt.Sprint("user", n/2))
			c.Address = bytesOf(idOf(-n / 2))
			return create(c)
		},
		"logins under several policies": func(n int) *fsmpb.Command {
			c := trustedLogin(n, fmt.Sprint("user", n/policies))
			c.Policy = fmt.Sprint("p", n%policies)
			c.Address = bytesOf(idOf(-n))
			return create(c)
		},
		"short strings": plainKeys(1),
		"long strings":  plainKeys(1025),
	}
	for _, perKey := range []int{1, 5, count} {
		cases[fmt.Sprint("hashes of ", perKey)] = elementsOf("hset", perKey, fieldAndValue)
		cases[fmt.Sprint("sorted sets of ", perKey)] = elementsOf("zadd", perKey, fieldAndValue)
		cases[fmt.Sprint("sets of ", perKey)] = elementsOf("sadd", perKey, oneElement)
		cases[fmt.Sprint("lists of ", perKey)] = elementsOf("rpush", perKey, oneElement)
		cases[fmt.Sprint("streams of ", perKey)] = elementsOf("xadd", perKey, streamEntry)
	}
	newEmptyShop := func() *shop {
		a := newShop(t, fsm.Options{})
		for n := range policies {
			a.must(putPolicy(timers(fmt.Sprint("p", n), 60_000, 0, 0)))
		}
		return a
	}
	releaseState := func(a *shop) int64 { return testutil.ReleasedBytes(func() { a.m = nil }) }
	emptyHeap := releaseState(newEmptyShop())
	for name, w := range cases {
		a := newEmptyShop()
		emptyAccounted := a.m.MemoryBytes()
		a.fill(w, count)
		accounted := a.m.MemoryBytes() - emptyAccounted
		if charged := a.m.Applications()[0].Usage.MemoryBytes; charged > 0 && charged < accounted {
			t.Errorf("%s count %d bytes each, but only %d against the quota", name, accounted/count, charged/count)
		}
		heap := releaseState(a) - emptyHeap
		t.Logf("%s take %d bytes each, and count %d", name, heap/count, accounted/count)
		if heap > accounted+accounted/16 || heap < count {
			t.Errorf("%s take %d bytes each, but count %d", name, heap/count, accounted/count)
		}
	}
}

// Each length is just above a size class of Go's allocator. Not parallel: it measures the heap.
func TestMemoryBytes_CoverSizeClasses(t *testing.T) {
	const totalBytes = 4 << 20
	for _, c := range []struct {
		command string // KEY is a short name, and TEXT has the length
		length  int
	}{
		{"set TEXT v", 769}, {"set KEY TEXT", 3457}, {"set KEY TEXT", 32769}, {"append KEY TEXT", 4097},
		{"hset KEY TEXT TEXT", 3457}, {"sadd KEY TEXT", 6913}, {"zadd KEY 1 TEXT", 4097}, {"rpush KEY TEXT", 32769},
		{"xadd KEY * field TEXT", 4097}, {"copy " + sessionKey(1) + " KEY", 32768},
	} {
		a := newShop(t, fsm.Options{})
		a.done(operation("set", sessionKey(1), noise(1, c.length)))
		heap, accounted := testutil.LiveHeapBytes(), a.m.MemoryBytes()
		for n := range totalBytes / c.length {
			placeholders := strings.NewReplacer("KEY", fmt.Sprint(n), "TEXT", fmt.Sprintf("%0*d", c.length, n))
			words := strings.Fields(placeholders.Replace(c.command))
			a.done(operation(words[0], words[1:]...))
		}
		a.entries = nil
		heap, accounted = testutil.LiveHeapBytes()-heap, a.m.MemoryBytes()-accounted
		t.Logf("%v: the heap has %.3f of the accounted bytes", c, float64(heap)/float64(accounted))
		if heap > accounted+accounted/50 {
			t.Errorf("%v: the keys take %d bytes, but count %d", c, heap, accounted)
		}
	}
}

// Otherwise a service's logins would fill a small node or store, although none of their sessions is left.
func TestBudget_BoundsTablesThatAreNotAccounted(t *testing.T) {
	t.Parallel()
	const capacity = 1489 // of a budget of 1 MiB
	l := newLog(t, fsm.Options{})
	report := reportMemory(1<<30, "")
	report.GetReportMemory().StoreBytes = 8 << 20
	l.must(report)
	l.must(putPolicy(timers("default", 1000, 1000, 0)))
	version := l.must(putUser(account("ann", "hash"))).GetVersion()
	for n := range 2 * capacity {
		c := loginRequest(n, "ann", version).GetCreateSession()
		c.Address = []byte{0x20, 0x01, byte(n >> 8), byte(n), 15: 1}
		c.Idempotency = &fsmpb.Idempotency{ScopeHash: bytesOf(keyOf(-n)), BodyHash: bytesOf(keyOf(0))}
		l.must(create(c))
		l.clock += 100
	}
	if st := l.m.Stats(); st.IdempotencyRecords != capacity || st.KnownNetworks != capacity {
		t.Errorf("got %d idempotency records and %d networks, want %d", st.IdempotencyRecords, st.KnownNetworks, capacity)
	}
}
