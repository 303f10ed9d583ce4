package load

import (
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/hydrastore/hydrastore/session"
)

// Result is what all callers of a run saw together.
type Result struct {
	Elapsed    time.Duration
	Operations map[string]*Seen // create, check, logout: those that were done
}

func (r *Result) add(seen map[string]*Seen) {
	for name, s := range seen {
		if r.Operations[name] == nil {
			r.Operations[name] = newSeen()
		}
		r.Operations[name].Add(s)
	}
}

// All adds up the operations.
func (r *Result) All() *Seen {
	all := newSeen()
	for _, s := range r.Operations {
		all.Add(s)
	}
	return all
}

// Latencies are kept to 1 %, from a microsecond on; longer ones than the longest count as that.
const (
	shortest = time.Microsecond
	longest  = time.Minute
	digits   = 2
)

// Seen is what callers saw of one operation.
type Seen struct {
	Errors map[session.Code]uint64
	// LastError says more than its code. nil = there was none.
	LastError error
	successes *hdrhistogram.Histogram // nanoseconds
}

func newSeen() *Seen {
	return &Seen{Errors: map[session.Code]uint64{}, successes: hdrhistogram.New(int64(shortest), int64(longest), digits)}
}

func (s *Seen) record(took time.Duration, err error) {
	if err != nil {
		s.Errors[session.CodeOf(err)]++
		s.LastError = err
		return
	}
	_ = s.successes.RecordValue(int64(min(took, longest))) // fails only above the longest
}

// Add counts what other has seen, too.
func (s *Seen) Add(other *Seen) {
	s.successes.Merge(other.successes)
	for code, n := range other.Errors {
		s.Errors[code] += n
	}
	if other.LastError != nil {
		s.LastError = other.LastError
	}
}

// Count is the number of successes. Latencies are those of successes, too.
func (s *Seen) Count() uint64 { return uint64(s.successes.TotalCount()) }

// Failed is the number of requests that got an error.
func (s *Seen) Failed() (n uint64) {
	for _, count := range s.Errors {
		n += count
	}
	return n
}

// Mean is 0 without successes.
func (s *Seen) Mean() time.Duration { return time.Duration(s.successes.Mean()) }

// Max is the longest latency.
func (s *Seen) Max() time.Duration { return time.Duration(s.successes.Max()) }

// Quantile is the latency that the part q (0 to 1) of the successes does not exceed.
func (s *Seen) Quantile(q float64) time.Duration {
	return time.Duration(s.successes.ValueAtQuantile(100 * q))
}

// Counter counts answers while callers work.
type Counter struct{ all, failed atomic.Uint64 }

func (c *Counter) add(err error) {
	c.all.Add(1)
	if err != nil {
		c.failed.Add(1)
	}
}

// Read returns all answers, and those among them that were errors.
func (c *Counter) Read() (all, failed uint64) { return c.all.Load(), c.failed.Load() }
