package bench

import (
	"maps"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// Report is the result of a run. Its JSON form is stable.
type Report struct {
	Workload    string           `json:"workload"`
	Consistency string           `json:"consistency"`
	Nodes       int              `json:"nodes"`
	Clients     int              `json:"clients"`
	Seconds     float64          `json:"seconds"`
	Operations  []OperationStats `json:"operations"` // sorted by name
}

// OperationStats holds the results for one kind of request. Rate and Latency cover only successful requests.
type OperationStats struct {
	Name    string                  `json:"name"`
	Count   uint64                  `json:"count"`
	Rate    float64                 `json:"rate_per_s"`
	Latency LatencyStats            `json:"latency_ms"`
	Errors  map[session.Code]uint64 `json:"errors"` // by code; empty = none
}

// LatencyStats holds latency statistics in milliseconds.
type LatencyStats struct {
	Mean float64 `json:"mean"`
	P50  float64 `json:"p50"`
	P90  float64 `json:"p90"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p99_9"`
	Max  float64 `json:"max"`
}

// FailedRequests returns the number of failed requests.
func (r Report) FailedRequests() uint64 {
	var n uint64
	for _, o := range r.Operations {
		for _, count := range o.Errors {
			n += count
		}
	}
	return n
}

func summarize(o Options, nodeCount int, result load.Result) Report {
	consistency := "linearizable"
	if o.Consistency == contract.Local {
		consistency = "local"
	}
	r := Report{
		Workload: o.Workload, Consistency: consistency, Nodes: nodeCount, Clients: o.Clients,
		Seconds:    result.Elapsed.Seconds(),
		Operations: []OperationStats{},
	}
	for _, name := range slices.Sorted(maps.Keys(result.Operations)) {
		seen := result.Operations[name]
		if o.Workload == "check-extend" {
			name = o.Workload
		}
		r.Operations = append(r.Operations, OperationStats{
			Name: name, Count: seen.Successes(), Rate: float64(seen.Successes()) / r.Seconds, Errors: seen.Errors,
			Latency: LatencyStats{
				Mean: toMilliseconds(seen.Mean()), P50: toMilliseconds(seen.Quantile(0.5)), P90: toMilliseconds(seen.Quantile(0.9)),
				P99:  toMilliseconds(seen.Quantile(0.99)),
				P999: toMilliseconds(seen.Quantile(0.999)), Max: toMilliseconds(seen.Max()),
			},
		})
	}
	return r
}

func toMilliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
