package fsm_test

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

const benchBatch = 1000

// createBatch encodes the creation of sessions first to first+n-1, one user each.
func createBatch(t testing.TB, clock int64, first, n int) []byte {
	commands := make([]*fsmpb.Command, n)
	for i := range commands {
		commands[i] = create(trustedLogin(first+i, fmt.Sprintf("user-%07d", first+i)))
	}
	return encode(t, clock, commands...)
}

func BenchmarkApplyCreate(b *testing.B) {
	const batches = 100
	var entries [][]byte
	for i := range batches {
		entries = append(entries, createBatch(b, start, i*benchBatch, benchBatch))
	}
	b.ReportAllocs()
	b.ResetTimer()
	var m *fsm.Machine
	for i := range b.N {
		if i%batches == 0 {
			m = fsm.New(fsm.Options{})
		}
		applied, err := m.Apply(uint64(i+1), term, entries[i%batches])
		if err != nil || applied.Batches[0].Results[0].Rejection != nil {
			b.Fatal(err, applied)
		}
	}
	b.ReportMetric(float64(b.N)*benchBatch/b.Elapsed().Seconds(), "commands/s")
}

func BenchmarkSessionByKey(b *testing.B) {
	m := fsm.New(fsm.Options{})
	const n = 100_000
	for i := range n / benchBatch {
		if _, err := m.Apply(uint64(i+1), term, createBatch(b, start, i*benchBatch, benchBatch)); err != nil {
			b.Fatal(err)
		}
	}
	keys := make([]session.KeyHash, n)
	for i := range keys {
		keys[i] = keyOf(i)
	}
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		if _, ok := m.SessionByKey(keys[i%n]); !ok {
			b.Fatal("session is gone")
		}
	}
}

// BenchmarkApplyCreateForFew logs 256 users in again and again, so that each has several hundred sessions.
func BenchmarkApplyCreateForFew(b *testing.B) {
	const users, batches = 256, 600
	var entries [][]byte
	for i := range batches {
		commands := make([]*fsmpb.Command, users)
		for u := range commands {
			commands[u] = create(trustedLogin(i*users+u, "user-"+strconv.Itoa(u)))
		}
		entries = append(entries, encode(b, start+int64(i), commands...))
	}
	b.ReportAllocs()
	b.ResetTimer()
	var m *fsm.Machine
	for i := range b.N {
		if i%batches == 0 {
			m = fsm.New(fsm.Options{})
		}
		applied, err := m.Apply(uint64(i+1), term, entries[i%batches])
		if err != nil || applied.Batches[0].Results[0].Rejection != nil {
			b.Fatal(err, applied)
		}
	}
	b.ReportMetric(float64(b.N)*users/b.Elapsed().Seconds(), "commands/s")
}

// BenchmarkSearch1M searches by user name prefix among a million sessions, half of them in reused slots. longest-look
// is how long one call blocks Apply.
func BenchmarkSearch1M(b *testing.B) {
	m := filled(b, 1)
	random := rand.New(rand.NewPCG(1, 1))
	commands := make([]*fsmpb.Command, 0, benchBatch)
	for n := million; n < 3*million/2; n += benchBatch / 2 {
		commands = commands[:0]
		for range benchBatch / 2 {
			commands = append(commands, revokeKey(random.IntN(million)))
		}
		for i := range benchBatch / 2 {
			commands = append(commands, create(trustedLogin(n+i, fmt.Sprintf("guest-%07d", n+i))))
		}
		applyBench(b, m, start+600_000, commands...)
	}
	for _, prefix := range []string{"unknown", "user-0999", "guest-", "guest-149"} {
		b.Run(prefix, func(b *testing.B) {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			var longest, search time.Duration
			began := threadTime()
			for range b.N {
				after, found, done := uint64(0), 0, false
				started := threadTime()
				list := m.UserPrefixLister(prefix, true)
				search = max(search, threadTime()-started)
				for !done && found < session.DefaultPageSize {
					var part []fsm.SessionRecord
					began := threadTime()
					part, after, done = list(
						session.Filter{UserPrefix: prefix}, after, m.LastSessionSeq(), session.DefaultPageSize-found, fsm.MaxScan)
					longest = max(longest, threadTime()-began)
					found += len(part)
				}
			}
			b.ReportMetric(float64((threadTime()-began).Microseconds())/float64(b.N), "cpu-µs/op")
			b.ReportMetric(float64(search.Microseconds()), "names-µs")
			b.ReportMetric(float64(longest.Microseconds()), "longest-look-µs")
		})
	}
}

// BenchmarkDisable1M disables a user with a million sessions, which all become invalid in that entry, and reports the
// time per entry.
func BenchmarkDisable1M(b *testing.B) {
	for range b.N {
		m := filled(b, 2*million)
		name := "user-0000000"
		clock := start + 700_000
		apply := func(commands ...*fsmpb.Command) time.Duration {
			data := encode(b, clock, commands...)
			began := time.Now()
			if _, err := m.Apply(m.Index()+1, term, data); err != nil {
				b.Fatal(err)
			}
			return time.Since(began)
		}
		user := account(name, "hash")
		user.Disabled = ptr(true)
		disabling := apply(putUser(user))
		var took []time.Duration
		for _, n := range []int{0, million / 2, million - 1} {
			if _, lives := m.SessionByKey(keyOf(n)); lives {
				b.Fatalf("session %d lives after its user was disabled", n)
			}
		}
		for m.Stats().Sessions > 0 {
			clock++
			took = append(took, apply())
		}
		slices.Sort(took)
		b.ReportMetric(float64(disabling.Microseconds()), "disable-µs")
		b.ReportMetric(float64(took[len(took)*999/1000].Microseconds()), "removal-p99.9-µs")
		b.ReportMetric(float64(took[len(took)-1].Microseconds()), "removal-max-µs")
	}
}

// BenchmarkApplyOverwrite applies changed page views as a follower does: saves of 1,100 bytes, 20 to an entry. Divide
// B/op and allocs/op by 20.
func BenchmarkApplyOverwrite(b *testing.B) {
	const sessions, perEntry = 10_000, 20
	a := newShop(b, fsm.Options{Awaited: func(uint64, string, uint64) bool { return false }})
	random := rand.NewChaCha8([32]byte{})
	var entries [][]byte
	for first := 0; first < sessions; first += perEntry {
		commands := make([]*fsmpb.Command, perEntry)
		for i := range commands {
			token := make([]byte, 825)
			_, _ = random.Read(token) // never fails
			op := overwrite(first+i, base64.RawURLEncoding.EncodeToString(token), fmt.Sprint("shop/", first+i))
			commands[i] = transact(
				&fsmpb.Transact{Caller: callerKey(a.key), Transactions: []*fsmpb.Transaction{transaction(1000+first+i, op)}})
		}
		a.apply(commands...)
		entries = append(entries, a.entries[len(a.entries)-1])
	}
	if got := a.m.Applications()[0].Sessions; got != sessions {
		b.Fatalf("%d sessions are stored, want %d", got, sessions)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if _, err := a.m.Apply(a.index+uint64(i+1), term, entries[i%len(entries)]); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*perEntry), "ns/save")
}
