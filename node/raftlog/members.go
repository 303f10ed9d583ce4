package raftlog

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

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

// gatherPeerStatuses returns the leader's view of the members, querying it if necessary, and whether a leader provided
// it. Without a leader it returns each member's own report, so that the status shows missing nodes even without a
// quorum.
func (l *Log) gatherPeerStatuses(
	ctx context.Context,
	s cluster.Status,
) (reports map[string]*nodepb.PeersResponse_Peer, hasLeader bool) {
	reports = map[string]*nodepb.PeersResponse_Peer{}
	if s.LeaderID == s.NodeID {
		for _, p := range l.localPeerStatuses().Peers {
			reports[p.Id] = p
		}
		return reports, true
	}
	if s.LeaderID != "" {
		queryCtx, cancel := context.WithTimeout(ctx, peerReportTimeout)
		defer cancel()
		if reply := l.queryPeerStatusesFrom(queryCtx, s.LeaderID); reply != nil {
			for _, p := range reply.Peers {
				reports[p.Id] = p
			}
			return reports, true
		}
	}
	for _, p := range l.queryMemberReports(ctx, s) {
		reports[p.Id] = p
	}
	return reports, false
}

// queryMemberReports queries all other members concurrently and returns the reports that arrive.
func (l *Log) queryMemberReports(ctx context.Context, s cluster.Status) []*nodepb.PeersResponse_Peer {
	ctx, cancel := context.WithTimeout(ctx, peerReportTimeout)
	defer cancel()
	reports := make([]*nodepb.PeersResponse_Peer, len(s.Members))
	var wg sync.WaitGroup
	for i, m := range s.Members {
		if m.Self {
			continue
		}
		wg.Go(func() {
			for _, p := range l.queryPeerStatusesFrom(ctx, m.ID).GetPeers() {
				if p.Id == m.ID {
					reports[i] = &nodepb.PeersResponse_Peer{
						Id: p.Id, AppliedIndex: p.AppliedIndex, Version: p.Version, LastContactUs: -1, DiskFree: p.DiskFree,
					}
				}
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(reports, func(p *nodepb.PeersResponse_Peer) bool { return p == nil })
}

// queryPeerStatusesFrom returns node id's report on the members, or nil on failure.
func (l *Log) queryPeerStatusesFrom(ctx context.Context, id string) *nodepb.PeersResponse {
	reply := &nodepb.PeersResponse{}
	if payload, err := l.cluster.Call(ctx, id, methodPeers, nil); err != nil || proto.Unmarshal(payload, reply) != nil {
		return nil
	}
	return reply
}

// localPeerStatuses returns this node's report on itself and, as leader, on all other nodes.
func (l *Log) localPeerStatuses() *nodepb.PeersResponse {
	reply := l.peers.report(l.config.Clock.Monotonic())
	reply.Peers = append(reply.Peers, &nodepb.PeersResponse_Peer{
		Id: l.cluster.NodeID(), AppliedIndex: l.cluster.AppliedIndex(), Version: l.config.Version,
		DiskFree: l.cluster.DiskFree(),
	})
	if _, leading := l.cluster.LeaderEpoch(); !leading {
		return reply
	}
	for _, m := range l.cluster.Members() {
		of := func(p *nodepb.PeersResponse_Peer) bool { return p.Id == m.ID }
		i := slices.IndexFunc(reply.Peers, of)
		if i < 0 {
			i = len(reply.Peers)
			reply.Peers = append(reply.Peers, &nodepb.PeersResponse_Peer{Id: m.ID, LastContactUs: -1})
		}
		reply.Peers[i].Lagging = !m.Healthy
	}
	return reply
}

// livenessWindow is how long a member counts as alive after its last heartbeat reply. Heartbeats are sent every
// heartbeatInterval.
const livenessWindow = 3 * time.Second

// isResponsive reports whether a member is the leader or has replied to it recently.
func isResponsive(p *nodepb.PeersResponse_Peer) bool {
	return p.LastContactUs >= 0 && p.LastContactUs < livenessWindow.Microseconds()
}

// peerReportTimeout limits the query of the leader, and then that of all members, so that Status always returns
// promptly.
const peerReportTimeout = time.Second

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
