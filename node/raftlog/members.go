package raftlog

import (
	"context"
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodepb"
	"github.com/hydrastore/hydrastore/session"
)

// Members returns the cluster's members from local state, without any RPC.
func (l *Log) Members() []session.Member {
	members := l.cluster.Members()
	out := make([]session.Member, len(members))
	for i, m := range members {
		out[i] = toSessionMember(m)
	}
	return out
}

// Status returns the cluster's status. It queries other nodes with a short timeout, so it also works without a quorum.
func (l *Log) Status(ctx context.Context) session.ClusterStatus {
	s := l.cluster.Status()
	status := session.ClusterStatus{
		ClusterID: s.ClusterID, NodeID: s.NodeID, LeaderID: s.LeaderID, Term: s.Term, CommitIndex: s.CommitIndex,
		Applied: s.AppliedIndex,
	}
	voters, healthy := 0, 0
	reports, hasLeader := l.gatherPeerStatuses(ctx, s)
	for _, m := range s.Members {
		report := reports[m.ID]
		// Without a leader no member is replicating, so none is healthy. Alive still shows which ones respond.
		m.Healthy = hasLeader && report != nil && !report.Lagging
		switch {
		case m.Self:
			m.Alive = true
		case report == nil:
			m.Alive = false
		default:
			m.Alive = !hasLeader || isResponsive(report)
		}
		status.Members = append(status.Members, l.describeMember(m, s, report))
		if m.Suffrage == cluster.Voter {
			voters++
			if m.Healthy {
				healthy++
			}
		}
	}
	if hasLeader {
		status.Failures = healthyVotersBeyondQuorum(voters, healthy)
		status.Healthy = healthy == voters && voters > 0
	}
	return status
}

// AddMember adds the node at peerAddress to the cluster.
func (l *Log) AddMember(ctx context.Context, peerAddress string) error {
	return translateClusterError(l.cluster.AddMember(ctx, peerAddress))
}

// RemoveMember removes a member.
func (l *Log) RemoveMember(ctx context.Context, nodeID string) error {
	return translateClusterError(l.cluster.RemoveMember(ctx, nodeID))
}

// TransferLeadership hands leadership to a member.
func (l *Log) TransferLeadership(ctx context.Context, nodeID string) error {
	return translateClusterError(l.cluster.TransferLeadership(ctx, nodeID))
}

// IsLeader reports whether this node is the leader.
func (l *Log) IsLeader() bool {
	_, leading := l.cluster.LeaderEpoch()
	return leading
}

// SettingsMismatches returns the names of the other live members whose shared settings differ from this node's.
func (l *Log) SettingsMismatches() (names []string) {
	for _, m := range l.cluster.Members() {
		if !m.Self && m.Alive && m.SharedSettings != "" && m.SharedSettings != l.config.Cluster.SharedSettings {
			names = append(names, m.Name)
		}
	}
	return names
}

func (l *Log) describeMember(m cluster.Member, s cluster.Status, report *nodepb.PeersResponse_Peer) session.Member {
	out := toSessionMember(m)
	switch {
	case m.Self:
		out.Applied = s.AppliedIndex
		out.Version = l.config.Version
		out.DiskFree = l.cluster.DiskFree()
		if !m.Leader && s.LastContact >= 0 {
			out.LastContact = s.LastContact
		}
	case report != nil:
		out.Applied = report.AppliedIndex
		out.Version = report.Version
		out.DiskFree = report.DiskFree
		if report.LastContactUs >= 0 {
			out.LastContact = time.Duration(report.LastContactUs) * time.Microsecond
		}
	}
	if out.Applied != 0 && s.CommitIndex > out.Applied {
		out.Lag = s.CommitIndex - out.Applied
	}
	return out
}

func toSessionMember(m cluster.Member) session.Member {
	out := session.Member{
		ID: m.ID, Name: m.Name, PeerAddress: m.PeerAddress, APIAddress: m.APIAddress, GossipAddress: m.GossipAddress,
		Role: roleOf(m), Healthy: m.Healthy, State: "unreachable", FormatLevel: m.FormatLevel, LastContact: -1,
		SentinelAddress: m.SentinelAddress,
	}
	if m.Alive {
		out.State = session.Alive
	}
	return out
}

// roleOf returns the API name of a member's role.
func roleOf(m cluster.Member) string {
	switch {
	case m.Leader:
		return "leader"
	case m.Suffrage == cluster.Voter:
		return "follower"
	default:
		return session.NonVoter
	}
}

// translateClusterError translates the cluster's errors.
func translateClusterError(err error) error {
	if err == nil {
		return nil
	}
	var e *cluster.Error
	if !errors.As(err, &e) {
		return contract.AsError("change the cluster", err)
	}
	code := session.CodeInternal
	switch e.Code {
	case cluster.CodeNotLeader, cluster.CodeNoLeader:
		return contract.ErrNoQuorum()
	case cluster.CodeOutcomeUnknown:
		return contract.ErrOutcomeUnknown()
	case cluster.CodeNoCluster, cluster.CodeClosed, cluster.CodeRemoved:
		code = session.CodeUnavailable
	case cluster.CodeUnknownNode:
		code = session.CodeNotFound
	case cluster.CodeQuorum, cluster.CodeConflict:
		code = session.CodeConflict
	case cluster.CodeInvalid:
		code = session.CodeInvalid
	}
	return &session.Error{Code: code, Message: e.Message, Err: e.Err}
}
