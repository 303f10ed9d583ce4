package core

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// shedMemory is how long an owner is remembered after its last shed request.
	shedMemory = 5 * time.Minute
	// maxShedOwners limits the remembered owners, and with them the series of the metric.
	maxShedOwners = 10
)

// shedCounts counts the requests that this node's queues rejected, and remembers whose they were. A fair queue rejects
// the requests of those who exceed their share, so these owners cause the overload.
type shedCounts struct {
	metrics metric.Set
	total   prometheus.Counter
	logger  *slog.Logger
	lines   loglimit.Limiter

	mu     sync.Mutex
	recent []session.ShedRequests
}

func newShedCounts(logger *slog.Logger) *shedCounts {
	s := &shedCounts{logger: logger}
	s.total = s.metrics.Counter("requests_shed_total", "Requests rejected because they could not finish in time.")
	s.metrics = append(s.metrics, metric.CollectorFunc(s.collect))
	return s
}

// CountShed records that a queue rejected a request of owner.
func (c *Core) CountShed(owner fsm.KeyOwner) {
	s := c.shed
	s.total.Inc()
	source := session.ShedRequests{User: owner.Name}
	if owner.IsApplication {
		source = session.ShedRequests{Application: owner.Name}
	}
	s.remember(source)
	s.lines.Log(s.logger, slog.LevelWarn, "shed", "overloaded: rejecting the requests that exceed their share",
		"application", source.Application, "user", source.User)
}

// ShedRequests returns the owners whose requests this node rejected in the last five minutes, the most affected first.
func (c *Core) ShedRequests() []session.ShedRequests { return c.shed.list() }

func (s *shedCounts) remember(source session.ShedRequests) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetOldLocked(now)
	i := slices.IndexFunc(s.recent, func(r session.ShedRequests) bool {
		return r.User == source.User && r.Application == source.Application
	})
	if i < 0 {
		s.sortLocked()
		s.recent = append(s.recent[:min(len(s.recent), maxShedOwners-1)], source)
		i = len(s.recent) - 1
	}
	s.recent[i].Count++
	s.recent[i].LastAt = now
}

func (s *shedCounts) list() []session.ShedRequests {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetOldLocked(time.Now())
	s.sortLocked()
	return slices.Clone(s.recent)
}

func (s *shedCounts) forgetOldLocked(now time.Time) {
	s.recent = slices.DeleteFunc(s.recent, func(r session.ShedRequests) bool { return now.Sub(r.LastAt) > shedMemory })
}

func (s *shedCounts) sortLocked() {
	slices.SortStableFunc(s.recent, func(a, b session.ShedRequests) int { return cmp.Compare(b.Count, a.Count) })
}

func (s *shedCounts) collect(out metric.SampleWriter) {
	recent := s.list()
	if len(recent) == 0 {
		recent = []session.ShedRequests{{}} // the metric exists before the first overload
	}
	for _, r := range recent {
		out.Gauge("requests_shed_recent",
			"Shed requests of the ten applications or users with the most, until five minutes after their last one.",
			float64(r.Count), "application", r.Application, "user", r.User)
	}
	out.Gauge("backlog_reduction",
		"How much clients with many waiting requests are slowed down to protect the others: 0 not at all, 1 most.",
		fairqueue.FloodReduction())
}
