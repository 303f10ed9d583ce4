package raftlog

import "github.com/prometheus/client_golang/prometheus"

// metrics are the log's figures for operators. docs/metrics.md explains each.
type metrics struct {
	entryCommands prometheus.Histogram
	applySeconds  prometheus.Histogram
	commitSeconds prometheus.Histogram
	readsPerRound prometheus.Histogram
	readRounds    prometheus.Counter
	ticks         prometheus.Counter
	removals      prometheus.Counter
	clockSpread   prometheus.Gauge
}

func newMetrics() *metrics {
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return prometheus.NewHistogram(
			prometheus.HistogramOpts{Namespace: "hydrastore", Name: name, Help: help, Buckets: buckets},
		)
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Namespace: "hydrastore", Name: name, Help: help})
	}
	seconds := prometheus.ExponentialBuckets(0.00005, 2, 18) // 50 µs to 6.5 s
	counts := prometheus.ExponentialBuckets(1, 2, 11)        // 1 to 1,024
	return &metrics{
		entryCommands: histogram("entry_commands", "Commands in a log entry that this node proposed as leader.", counts),
		applySeconds:  histogram("apply_seconds", "Time to apply one log entry.", seconds),
		commitSeconds: histogram(
			"commit_seconds",
			"Time from proposing a log entry to having applied it, at the leader.",
			seconds,
		),
		readsPerRound: histogram("read_index_reads", "Reads that shared one question to the leader or the store.", counts),
		readRounds:    counter("read_index_rounds_total", "Questions to the leader for a read index."),
		ticks:         counter("ticks_total", "Log entries that this node wrote to carry time, without a command."),
		removals:      counter("removals_total", "Log entries written only to remove ended sessions, at the leader."),
		clockSpread: prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "hydrastore", Name: "clock_skew_seconds",
			Help: "Difference between the voters' wall clocks as the leader last saw it."}),
	}
}

// Collectors are the log's metrics, and gauges that read its state when they are asked for.
func (l *Log) Collectors() []prometheus.Collector {
	m := l.metrics
	all := append(
		l.outbox.Collectors(), m.entryCommands, m.applySeconds, m.commitSeconds, m.readsPerRound, m.readRounds,
		m.ticks, m.removals, m.clockSpread, newClusterCollector(l.cluster),
	)
	gauge := func(name, help string, value func() float64) {
		all = append(
			all,
			prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "hydrastore", Name: name, Help: help}, value),
		)
	}
	gauge("data_age_seconds", "Greatest possible age of this node's data; -1 when unknown.", l.ageSeconds)
	gauge("raft_term", "Raft's current term.", func() float64 { return float64(l.cluster.Term()) })
	gauge(
		"raft_commit_index",
		"Last index known to be committed.",
		func() float64 { return float64(l.cluster.CommitIndex()) },
	)
	gauge("raft_applied_index", "Last index applied.", func() float64 { return float64(l.cluster.AppliedIndex()) })
	gauge("raft_leader", "1 when this node leads.", func() float64 { return boolFloat(l.leader.epoch.Load() != 0) })
	gauge("members", "Members of the cluster.", func() float64 { return float64(len(l.cluster.Members())) })
	gauge(
		"members_alive",
		"Members that answer the leader; 1 at a node that hears no leader.",
		func() float64 { return float64(l.alive.count()) },
	)
	gauge("failures_tolerated", "Servers that may still fail while the cluster works; 0 at a node that hears no leader.",
		func() float64 { return float64(l.alive.failures()) })
	return all
}

func (l *Log) ageSeconds() float64 {
	age, ok := l.freshness.age()
	if !ok {
		return -1
	}
	return age.Seconds()
}

func boolFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
