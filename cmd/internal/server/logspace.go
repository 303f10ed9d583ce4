package server

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/node"
)

// logSpace decides when the log is sampled. The reader of standard error may store the lines on the data directory's
// disk, where a caller could otherwise fill the reserve with them.
type logSpace struct {
	node atomic.Pointer[node.Node] // nil until it is open, which already logs
}

// check returns an error while that disk has little space.
func (s *logSpace) check() error {
	if n := s.node.Load(); n != nil {
		return n.CheckSpareSpace()
	}
	return nil
}

func newSampledOutLogLinesCounter(s loglimit.Sampler) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "hydrastore_sampled_out_log_lines_total",
		Help: "Log lines omitted because the disk of the data directory had little space.",
	}, func() float64 { return float64(s.Omitted()) })
}
