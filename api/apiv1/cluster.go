package apiv1

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromClusterStatus returns the model of a node's view of the cluster.
func FromClusterStatus(s session.ClusterStatus) ClusterStatus {
	return ClusterStatus{
		ClusterID: s.ClusterID, NodeID: s.NodeID, LeaderID: nilIfZero(s.LeaderID), Term: s.Term, CommitIndex: s.CommitIndex,
		AppliedIndex: s.Applied, FormatLevel: s.FormatLevel, Time: Timestamp(s.Time), Sessions: s.Sessions,
		SessionsNode: s.SessionsOf, Healthy: s.Healthy, FailuresTolerated: s.Failures, Phase: s.Phase,
		PhaseSince: Timestamp(s.PhaseSince), MemoryBytes: s.MemoryBytes, MemoryBudgetBytes: s.MemoryBudgetBytes,
		UserMemoryBytes: s.UserMemoryBytes, UserMemoryBudgetBytes: s.UserMemoryBudgetBytes,
		Members: mapSlice(s.Members, fromMember), Shed: mapSlice(s.Shed, fromShedRequests),
	}
}

// ToDomain is the inverse of FromClusterStatus.
func (m ClusterStatus) ToDomain() session.ClusterStatus {
	status := session.ClusterStatus{
		ClusterID: m.ClusterID, NodeID: m.NodeID, LeaderID: valueOr(m.LeaderID, ""), Term: m.Term, CommitIndex: m.CommitIndex,
		Applied: m.AppliedIndex, FormatLevel: m.FormatLevel, Time: time.Time(m.Time), Sessions: m.Sessions,
		SessionsOf: m.SessionsNode, Healthy: m.Healthy, Failures: m.FailuresTolerated, Phase: m.Phase,
		PhaseSince: time.Time(m.PhaseSince), MemoryBytes: m.MemoryBytes, MemoryBudgetBytes: m.MemoryBudgetBytes,
		UserMemoryBytes: m.UserMemoryBytes, UserMemoryBudgetBytes: m.UserMemoryBudgetBytes,
		Members: mapSlice(m.Members, Member.toDomain),
	}
	for _, shed := range m.Shed {
		status.Shed = append(status.Shed, shed.toDomain())
	}
	return status
}

func fromShedRequests(s session.ShedRequests) ShedRequests {
	return ShedRequests{Application: s.Application, User: s.User, Count: s.Count, LastAt: Timestamp(s.LastAt)}
}

func (m ShedRequests) toDomain() session.ShedRequests {
	return session.ShedRequests{Application: m.Application, User: m.User, Count: m.Count, LastAt: time.Time(m.LastAt)}
}

func fromMember(s session.Member) Member {
	m := Member{
		ID: s.ID, Name: s.Name, PeerAddress: s.PeerAddress, APIAddress: s.APIAddress, GossipAddress: s.GossipAddress,
		Role: s.Role, Healthy: s.Healthy, State: s.State, Version: s.Version, FormatLevel: s.FormatLevel,
		DiskFreeBytes: s.DiskFree, SentinelAddress: s.SentinelAddress,
	}
	if s.Applied != 0 {
		m.AppliedIndex, m.Lag = &s.Applied, &s.Lag
	}
	if s.LastContact >= 0 {
		m.LastContactS = new(Seconds(s.LastContact))
	}
	return m
}

func (m Member) toDomain() session.Member {
	return session.Member{
		ID: m.ID, Name: m.Name, PeerAddress: m.PeerAddress, APIAddress: m.APIAddress, GossipAddress: m.GossipAddress,
		Role: m.Role, Healthy: m.Healthy, State: m.State, Version: m.Version, FormatLevel: m.FormatLevel,
		DiskFree: m.DiskFreeBytes, Applied: valueOr(m.AppliedIndex, 0), Lag: valueOr(m.Lag, 0),
		LastContact: time.Duration(valueOr(m.LastContactS, -1)), SentinelAddress: m.SentinelAddress,
	}
}

// FromResealResult returns the JSON model of the result of re-encrypting one page of sessions.
func FromResealResult(r session.ResealResult) Resealed {
	m := Resealed{Resealed: r.Count, NextCursor: nilIfZero(r.NextCursor)}
	if r.Left != session.LeftUnknown {
		m.Left = &r.Left
	}
	return m
}

// ToDomain is the inverse of FromResealResult.
func (m Resealed) ToDomain(meta session.ResponseMeta) session.ResealResult {
	return session.ResealResult{
		Count: m.Resealed, Left: valueOr(m.Left, session.LeftUnknown), NextCursor: valueOr(m.NextCursor,
			""), ResponseMeta: meta,
	}
}
