package storelog

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/node/internal/metric"
)

// metrics are the log's Prometheus metrics, documented in docs/monitoring.md.
type metrics struct {
	metric.Set

	applySeconds, readsPerRound                      prometheus.Histogram
	ticks, conflicts, losses, gaps, snapshots, swept prometheus.Counter
	flowControlSeconds                               prometheus.Counter
}

func newMetrics() *metrics {
	m := &metrics{}
	m.applySeconds = m.DurationHistogram("apply_seconds", "Time to apply one log entry.")
	m.readsPerRound = m.SizeHistogram("read_index_reads", "Reads that shared one request to the leader or the store.")
	m.ticks = m.Counter("ticks_total", "Log entries that this node wrote to carry time, without a command.")
	m.conflicts = m.Counter("store_conflicts_total", "Appends that lost the race with another server's and were retried.")
	m.losses = m.Counter("store_losses_total", "How often the store had lost entries that this server had applied.")
	m.gaps = m.Counter("store_gaps_total", "How often this server reported a record of the log as missing.")
	m.snapshots = m.Counter("store_snapshots_total", "Snapshots that this server has written into the store.")
	m.swept = m.Counter("store_swept_total", "Leftovers of stopped servers that this server has deleted from the store.")
	m.flowControlSeconds = m.Counter("flow_control_seconds_total",
		"Time for which this node held back expensive writes for a lagging node or a throttled store.")
	return m
}

// Collectors returns the metrics of the log.
func (l *Log) Collectors() []prometheus.Collector {
	return slices.Concat(l.outbox.Collectors(), l.metrics.Set, metric.Set{metric.CollectorFunc(l.collectMetrics)})
}

func (l *Log) collectMetrics(out metric.SampleWriter) {
	seconds := -1.0
	if age, known := l.Staleness(); known {
		seconds = age.Seconds()
	}
	out.Gauge("data_age_seconds", "Greatest possible age of this node's data; -1 when unknown.", seconds)
	free, full := -1.0, 0.0
	if bytes := l.store.FreeBytes(); bytes != Unlimited {
		free = float64(bytes)
	}
	if l.isStoreFull() {
		full = 1
	}
	out.Gauge("store_free_bytes", "Memory left below the store's limit; -1 without a known limit.", free)
	out.Gauge("store_full", "1 while new data is rejected because the store is full, otherwise 0.", full)
	out.Gauge("failures_tolerated",
		"Servers that may still fail while the cluster works; 0 on a node without leader contact.",
		float64(l.failuresTolerated()))
}
