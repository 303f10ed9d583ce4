package load

import (
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/hydrastore/hydrastore/session"
)

// Result holds the combined measurements of a run.
type Result struct {
	Elapsed    time.Duration
	Operations map[string]*OpStats // by name (create, check, logout); only those that ran
}

func (r *Result) add(stats map[string]*OpStats) {
	for name, s := range stats {
		if r.Operations[name] == nil {
			r.Operations[name] = newOpStats()
		}
		r.Operations[name].Add(s)
	}
}

// Total returns the sum of all operations.
func (r *Result) Total() *OpStats {
	all := newOpStats()
	for _, s := range r.Operations {
		all.Add(s)
	}
	return all
}

// Latencies are recorded with 1 % precision, from minLatency up. Larger values are capped at maxLatency.
const (
	minLatency = time.Microsecond
	maxLatency = time.Minute
	digits     = 2
)

// OpStats holds the errors and latencies of one operation.
type OpStats struct {
	Errors map[session.Code]uint64
	// LastError is the most recent error, or nil.
	LastError error
	successes *hdrhistogram.Histogram // nanoseconds
}

func newOpStats() *OpStats {
	return &OpStats{
		Errors: map[session.Code]uint64{}, successes: hdrhistogram.New(int64(minLatency), int64(maxLatency), digits),
	}
}

func (s *OpStats) record(took time.Duration, err error) {
	if err != nil {
		s.Errors[session.CodeOf(err)]++
		s.LastError = err
		return
	}
	_ = s.successes.RecordValue(int64(min(took, maxLatency))) // fails only above maxLatency
}

// Add merges other into s.
func (s *OpStats) Add(other *OpStats) {
	s.successes.Merge(other.successes)
	for code, n := range other.Errors {
		s.Errors[code] += n
	}
	if other.LastError != nil {
		s.LastError = other.LastError
	}
}

// Successes returns the number of successes. Latencies cover successes only.
func (s *OpStats) Successes() uint64 { return uint64(s.successes.TotalCount()) }

// Failures returns the number of failed requests.
func (s *OpStats) Failures() (n uint64) {
	for _, count := range s.Errors {
		n += count
	}
	return n
}

// Mean returns the mean latency, or 0 without successes.
func (s *OpStats) Mean() time.Duration { return time.Duration(s.successes.Mean()) }

// Max is the longest latency.
func (s *OpStats) Max() time.Duration { return time.Duration(s.successes.Max()) }

// Quantile returns the latency at quantile q (0 to 1).
func (s *OpStats) Quantile(q float64) time.Duration {
	return time.Duration(s.successes.ValueAtQuantile(100 * q))
}

// ResponseCounter counts responses during a run.
type ResponseCounter struct{ all, failed atomic.Uint64 }

func (c *ResponseCounter) add(err error) {
	c.all.Add(1)
	if err != nil {
		c.failed.Add(1)
	}
}

// Counts returns the number of responses, and how many of them were errors.
func (c *ResponseCounter) Counts() (all, failed uint64) { return c.all.Load(), c.failed.Load() }
