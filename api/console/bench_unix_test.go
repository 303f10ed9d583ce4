//go:build unix

package console_test

import (
	"flag"
	"net/http"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/node/nodetest"
)

var benchSessions = flag.Int("sessions", 1_000_000, "how many sessions there are in BenchmarkViews")

// BenchmarkViews measures each view with a million active sessions. ns/op is the latency without the network;
// cpu-ms/view is independent of other load on the machine:
//
//	go test ./api/console -run '^$' -bench Views -benchtime 20x
func BenchmarkViews(b *testing.B) {
	h := newFixture(b, nodetest.Options{})
	h.service.Populate(b, *benchSessions)
	runtime.GC()
	admin := h.admin()
	for _, view := range []struct{ name, address string }{
		{"first", ""},
		{"search one letter", "?q=p"},
		{"search a name", "?q=user-99999"},
		{"search without match", "?q=unknown"},
		{"search an address", "?q=10.1.2.3"},
		{"user", "/user?name=user-4711"},
		{"activity", "/activity"},
		{"policy", "/policy?name=default&preview=&idle_timeout=10+min"},
		{"cluster", "/cluster"},
	} {
		b.Run(view.name, func(b *testing.B) {
			began := cpuTime(b)
			for b.Loop() {
				if p := admin.get(view.address); p.StatusCode != http.StatusOK {
					b.Fatalf("got %d", p.StatusCode)
				}
			}
			b.ReportMetric((cpuTime(b)-began).Seconds()*1000/float64(b.N), "cpu-ms/view")
		})
	}
}

// cpuTime returns the CPU time used by this process.
func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
