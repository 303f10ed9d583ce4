package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"slices"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// keyspaceShape is a kind of data. Each command of its workload adds one element.
type keyspaceShape struct {
	name     string
	workload workload
}

// shortElementShapes returns shapes whose strings are all short enough to be packed.
func shortElementShapes() []keyspaceShape {
	return []keyspaceShape{
		{"counters", plainKeys(4)},
		{"hash", elementsOf("hset", million, fieldAndValue)},
		{"list", elementsOf("rpush", million, oneElement)},
		{"set", elementsOf("sadd", million, oneElement)},
		{"sorted-set", elementsOf("zadd", million, fieldAndValue)},
		{"stream", elementsOf("xadd", million, streamEntry)},
	}
}

// elementsOf returns a workload that adds perKey elements to each key.
func elementsOf(command string, perKey int, args func(n int) []string) workload {
	return func(n int) *fsmpb.Command {
		return ofShop(operation(command, append([]string{fmt.Sprint("key:", n/perKey)}, args(n)...)...), n)
	}
}

func oneElement(n int) []string    { return []string{noise(n, 33)} }
func fieldAndValue(n int) []string { return []string{fmt.Sprint(n), noise(n, 33)} }
func streamEntry(n int) []string   { return []string{"*", "field", noise(n, 33)} }

// collectionTime returns the processor time of one garbage collection.
func collectionTime() time.Duration {
	total := []metrics.Sample{{Name: "/cpu/classes/gc/total:cpu-seconds"}}
	runtime.GC()
	metrics.Read(total)
	before := total[0].Value.Float64()
	runtime.GC()
	metrics.Read(total)
	return time.Duration((total[0].Value.Float64() - before) * float64(time.Second))
}

// timeApply applies the first count commands of a workload in random order. It returns the time spent in Apply.
func timeApply(b *testing.B, m *fsm.Machine, w workload, count int) (spent time.Duration) {
	for batch := range slices.Chunk(rand.New(rand.NewPCG(1, 1)).Perm(count), 50) {
		commands := make([]*fsmpb.Command, len(batch))
		for i, n := range batch {
			commands[i] = w(n)
		}
		entry := encode(b, start, commands...)
		began := time.Now()
		if _, err := m.Apply(m.Index()+1, term, entry); err != nil {
			b.Fatal(err)
		}
		spent += time.Since(began)
	}
	return spent
}

// BenchmarkRestoreCollection restores one key with a million short members.
func BenchmarkRestoreCollection(b *testing.B) {
	for _, command := range []string{"hset", "sadd", "zadd"} {
		b.Run(command, func(b *testing.B) {
			a := newShop(b, fsm.Options{})
			a.addMembers(command, "key", million)
			snapshot := snapshotOf(b, a.m)
			for b.Loop() {
				restored(b, snapshot, fsm.Options{})
			}
		})
	}
}

// BenchmarkImportCollection is BenchmarkRestoreCollection for the restore of a backup, which goes through the log.
func BenchmarkImportCollection(b *testing.B) {
	for _, command := range []string{"hset", "sadd", "zadd"} {
		b.Run(command, func(b *testing.B) {
			a := newShop(b, fsm.Options{})
			a.addMembers(command, "key", million)
			for b.Loop() {
				into := newLog(b, fsm.Options{})
				into.must(importFrom(into, a.m, backup.Options{Origin: "source"}).FinishImportCommand())
			}
		})
	}
}

// BenchmarkPlainKeys measures, for each element, the time to write it, to restore it and to mark it in a garbage
// collection, and its memory.
func BenchmarkPlainKeys(b *testing.B) {
	const count = 200_000
	shapes := append(shortElementShapes(),
		keyspaceShape{"long-strings", plainKeys(300)},
		keyspaceShape{"small-hashes", elementsOf("hset", 5, fieldAndValue)},
		keyspaceShape{"single-element-sets", elementsOf("sadd", 1, oneElement)},
		keyspaceShape{"single-element-sorted-sets", elementsOf("zadd", 1, fieldAndValue)},
		keyspaceShape{"largest-packed-sorted-sets", elementsOf("zadd", 8, fieldAndValue)},
		keyspaceShape{"smallest-unpacked-sorted-sets", elementsOf("zadd", 9, fieldAndValue)},
	)
	for _, shape := range shapes {
		b.Run(shape.name, func(b *testing.B) {
			for b.Loop() {
				a := newShop(b, fsm.Options{})
				heap, idleCollection := testutil.LiveHeapBytes(), collectionTime()
				b.ReportMetric(float64(timeApply(b, a.m, shape.workload, count))/count, "write-ns")
				b.ReportMetric(float64(collectionTime()-idleCollection)/count, "mark-ns")
				b.ReportMetric(float64(testutil.LiveHeapBytes()-heap)/count, "heap-B")
				b.ReportMetric(float64(a.m.MemoryBytes())/count, "accounted-B")
				snapshot := snapshotOf(b, a.m)
				began := time.Now()
				restored(b, snapshot, fsm.Options{})
				b.ReportMetric(float64(time.Since(began))/count, "restore-ns")
			}
		})
	}
}

// BenchmarkBesideIdleApplications measures what other applications add to a write that needs memory.
func BenchmarkBesideIdleApplications(b *testing.B) {
	const count = 20_000
	logins := func(n int) *fsmpb.Command { return create(trustedLogin(10_000+n, fmt.Sprint("user-", n))) }
	for _, c := range []struct {
		name        string
		workload    workload
		excessBytes int64
	}{
		{"plain-keys", plainKeys(4), 0},
		{"session-keys", sessionsOfUsers(100), 0},
		{"logins", logins, 0},
		{"plain-keys-beside-excess", plainKeys(4), 160 << 20}, // the budget has less left than the writer's share
	} {
		for _, idle := range []int{1, 100, contract.MaxApplications - 1} {
			b.Run(fmt.Sprintf("%s/%d", c.name, idle), func(b *testing.B) {
				for b.Loop() {
					a := newShopBesideIdleApplications(b, idle, c.excessBytes)
					before := a.m.Stats().Sessions
					b.ReportMetric(float64(timeApply(b, a.m, c.workload, count))/count, "write-ns")
					if stored := a.m.Stats().Sessions - before + a.usage().PlainKeys; stored != count {
						b.Fatalf("%d of %d writes have succeeded", stored, count)
					}
				}
			})
		}
	}
}

// newShopBesideIdleApplications returns the application with the largest share on a node with 1 GiB. The others have
// the lowest quota, which one of them exceeds by about excessBytes. They have the keys from keyOf(1) on.
func newShopBesideIdleApplications(t testing.TB, idle int, excessBytes int64) *shop {
	t.Helper()
	a := newShop(t, fsm.Options{})
	a.must(putApplication(application("blog", 1)))
	blog := &shop{log: a.log, name: "blog", key: 1, ids: 1_000_000}
	for n := 0; blog.usage().MemoryBytes < excessBytes; n++ {
		blog.done(operation("setrange", fmt.Sprint(n), "999999", "x"))
	}
	a.must(withQuota("blog", contract.MinQuotaBytes, session.EvictAnonymous))
	for n := 2; n <= idle; n++ {
		other := application(fmt.Sprint("idle", n), n)
		other.Settings.MaxMemoryBytes = contract.MinQuotaBytes
		a.must(putApplication(other))
	}
	a.must(reportMemory(1<<30, ""))
	return a
}
