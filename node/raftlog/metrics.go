package raftlog

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/node/internal/metric"
)

// metrics holds the log's metrics. docs/monitoring.md explains each.
type metrics struct {
	metric.Set

	entryCommands prometheus.Histogram
	applySeconds  prometheus.Histogram
	commitSeconds prometheus.Histogram
	readsPerRound prometheus.Histogram
	readRounds    prometheus.Counter
	ticks         prometheus.Counter
	removals      prometheus.Counter
	clockSpread   prometheus.Gauge

	flowControlSeconds prometheus.Counter
}

func newMetrics() *metrics {
	m := &metrics{}
	m.entryCommands = m.SizeHistogram("entry_commands", "Commands in a log entry that this node proposed as leader.")
	m.applySeconds = m.DurationHistogram("apply_seconds", "Time to apply one log entry.")
	m.commitSeconds = m.DurationHistogram("commit_seconds",
		"Time from proposing a log entry to having applied it, at the leader.")
	m.readsPerRound = m.SizeHistogram("read_index_reads", "Reads that shared one request to the leader or the store.")
	m.readRounds = m.Counter("read_index_rounds_total", "Read index requests to the leader.")
	m.ticks = m.Counter("ticks_total", "Log entries that this node wrote to carry time, without a command.")
	m.removals = m.Counter("removals_total", "Log entries written only to remove expired sessions, at the leader.")
	m.clockSpread = m.Gauge("clock_skew_seconds", "Difference between the voters' wall clocks as the leader last saw it.")
	m.flowControlSeconds = m.Counter("flow_control_seconds_total",
		"Time for which this node held back expensive writes for a lagging node or a throttled store.")
	return m
}

// Collectors returns the metrics of the log and of the cluster.
func (l *Log) Collectors() []prometheus.Collector {
	sampled := metric.Set{
		metric.CollectorFunc(l.collectRaftMetrics), metric.CollectorFunc(l.collectDiskMetrics), metric.CollectorFunc(
			l.collectPeerMetrics),
	}
	return slices.Concat(l.outbox.Collectors(), l.metrics.Set, sampled)
}

func (l *Log) collectRaftMetrics(out metric.SampleWriter) {
	out.Gauge("data_age_seconds", "Greatest possible age of this node's data; -1 when unknown.", l.stalenessSeconds())
	out.Gauge("clock_offset_seconds", "The wall clock minus the replicated clock.", float64(l.machine.WallOffset())/1000)
	out.Gauge("raft_term", "Raft's current term.", float64(l.cluster.Term()))
	out.Gauge("raft_commit_index", "Last index known to be committed.", float64(l.cluster.CommitIndex()))
	out.Gauge("raft_applied_index", "Last index applied.", float64(l.cluster.AppliedIndex()))
	out.Gauge("raft_leader", "1 when this node leads.", boolToFloat(l.leader.epoch.Load() != 0))
	out.Counter("leader_yields_total",
		"How often this node gave up leadership because it was stuck, slow or unreachable.",
		float64(l.cluster.Yields()))
	out.Gauge("members", "Members of the cluster.", float64(len(l.cluster.Members())))
	out.Gauge("members_alive", "Members that respond to the leader; 1 on a node without leader contact.",
		float64(l.liveness.aliveCount()))
	out.Gauge("failures_tolerated",
		"Servers that may still fail while the cluster works; 0 on a node without leader contact.",
		float64(l.liveness.failuresTolerated()))
}

func (l *Log) collectDiskMetrics(out metric.SampleWriter) {
	disk := l.cluster.StorageStats() // once per scrape: reading resets the maximum
	out.Counter("log_writes_total", "Durable writes of the log.", float64(disk.Append.Count))
	out.Counter("log_write_seconds_total", "Time of durable writes of the log, the flush included.",
		disk.Append.Sum.Seconds())
	out.Gauge("log_write_seconds_max", "Longest durable write of the log since the last scrape.",
		disk.Append.Max.Seconds())
	out.Counter("log_entries_total", "Entries written to the log.", float64(disk.AppendedEntries))
	out.Counter("log_bytes_total", "Bytes of the entries written to the log.", float64(disk.AppendedBytes))
	out.Gauge("snapshot_index", "Index of the newest snapshot; 0 when there is none.", float64(disk.LastSnapshot.Index))
	out.Gauge("snapshot_bytes", "Size of the newest snapshot.", float64(disk.LastSnapshot.Bytes))
	out.Counter("damaged_snapshots_total", "How often the newest snapshot could not be read and had to be replaced.",
		float64(disk.DamagedSnapshots))
	out.Gauge("disks_full", "1 while new data is rejected because no quorum of nodes has disk space, otherwise 0.",
		boolToFloat(l.checkQuorumHasSpace() != nil))
}

func (l *Log) collectPeerMetrics(out metric.SampleWriter) {
	const (
		bytes    = "Bytes on the peer port, Raft's included."
		calls    = "Calls between nodes: sent by this node, served by it."
		failures = "Calls of this node that failed: unreachable (certainly not executed) or unknown."
	)
	peer, gossip := l.cluster.PeerConnectionStats(), l.cluster.GossipStats()
	out.Counter("peer_bytes_total", bytes, float64(peer.BytesRead), "direction", "in")
	out.Counter("peer_bytes_total", bytes, float64(peer.BytesWritten), "direction", "out")
	out.Counter("peer_calls_total", calls, float64(peer.CallsSent), "side", "sent")
	out.Counter("peer_calls_total", calls, float64(peer.CallsServed), "side", "served")
	out.Counter("peer_call_failures_total", failures, float64(peer.CallsUnreachable), "kind", "unreachable")
	out.Counter("peer_call_failures_total", failures, float64(peer.CallsUnknown), "kind", "unknown")
	out.Counter("peer_handshake_failures_total",
		"Connections to the peer port that ended without a complete handshake, including TCP health checks.",
		float64(peer.HandshakesRejected))
	out.Gauge("peer_connections", "Open connections to and from other nodes.", float64(peer.Connections))
	for state, members := range map[string]int{
		"alive": gossip.Alive, "suspect": gossip.Suspect, "left": gossip.Left, "dead": gossip.Dead,
	} {
		out.Gauge("gossip_members", "Members as this node's gossip sees them.", float64(members), "state", state)
	}
	out.Gauge("gossip_health", "Local health score in gossip, a measure of this node's slowness: 0 none, 8 severe.",
		float64(gossip.Health))
}

func (l *Log) stalenessSeconds() float64 {
	age, ok := l.staleness.age()
	if !ok {
		return -1
	}
	return age.Seconds()
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
