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
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/testutil"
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
