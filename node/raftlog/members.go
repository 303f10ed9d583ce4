package raftlog

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/nodepb"
	"github.com/hydrastore/hydrastore/session"
)

// Members are those of the cluster as this node knows them, without asking anybody.
func (l *Log) Members() []session.Member {
	members := l.cluster.Members()
	out := make([]session.Member, len(members))
	for i, m := range members {
		out[i] = memberFrom(m)
	}
	return out
}

// Status shows the cluster. It asks the others and waits for nobody for long, so that it also answers without a
// majority.
func (l *Log) Status(ctx context.Context) session.ClusterStatus {
	s := l.cluster.Status()
	status := session.ClusterStatus{
		ClusterID: s.ClusterID, NodeID: s.NodeID, LeaderID: s.LeaderID, Term: s.Term, CommitIndex: s.CommitIndex,
		Applied: s.AppliedIndex,
	}
	voters, healthy := 0, 0
	reports, led := l.peerReports(ctx, s)
	for _, m := range s.Members {
		report := reports[m.ID]
		// Without a leader nobody gets the log, so nobody is healthy. It still shows who answers this node.
		m.Healthy = led && report != nil && !report.Lagging
		m.Alive = m.Self || report != nil && (!led || answers(report))
		status.Members = append(status.Members, l.member(m, s, report))
		if m.Suffrage == cluster.Voter {
			voters++
			if m.Healthy {
				healthy++
			}
		}
	}
	if led {
		status.Failures = spare(voters, healthy)
		status.Healthy = healthy == voters && voters > 0
	}
	return status
}

// Join lets the node that listens for peers at an address join the cluster.
func (l *Log) Join(ctx context.Context, peerAddress string) error {
	return clusterError(l.cluster.Join(ctx, peerAddress))
}

// Remove removes a member.
func (l *Log) Remove(ctx context.Context, nodeID string) error {
	return clusterError(l.cluster.RemoveMember(ctx, nodeID))
}

// Transfer hands leadership to a member.
func (l *Log) Transfer(ctx context.Context, nodeID string) error {
	return clusterError(l.cluster.TransferLeadership(ctx, nodeID))
}

// Leads reports whether this node leads.
func (l *Log) Leads() bool {
	_, leading := l.cluster.Leading()
	return leading
}

// Disagreeing names the other living members that have announced other terms than this one.
func (l *Log) Disagreeing() (names []string) {
	for _, m := range l.cluster.Members() {
		if !m.Self && m.Alive && m.Terms != "" && m.Terms != l.config.Cluster.Terms {
			names = append(names, m.Name)
		}
	}
	return names
}

// peerReports is what the leader knows of the members, asked for where this node does not lead, and whether there is a
// leader that says so. Where there is none it is what each member says of itself, so that the page shows without a
// majority, too, who is missing.
func (l *Log) peerReports(
	ctx context.Context,
	s cluster.Status,
) (reports map[string]*nodepb.PeersResponse_Peer, led bool) {
	reports = map[string]*nodepb.PeersResponse_Peer{}
	if s.LeaderID == s.NodeID {
		for _, p := range l.reportPeers().Peers {
			reports[p.Id] = p
		}
		return reports, true
	}
	if s.LeaderID != "" {
		asking, cancel := context.WithTimeout(ctx, peerReportTimeout)
		defer cancel()
		if reply := l.askPeers(asking, s.LeaderID); reply != nil {
			for _, p := range reply.Peers {
				reports[p.Id] = p
			}
			return reports, true
		}
	}
	for _, p := range l.selfReports(ctx, s) {
		reports[p.Id] = p
	}
	return reports, false
}

// selfReports asks all members at once what they are, and returns the answers that came.
func (l *Log) selfReports(ctx context.Context, s cluster.Status) []*nodepb.PeersResponse_Peer {
	ctx, cancel := context.WithTimeout(ctx, peerReportTimeout)
	defer cancel()
	answers := make([]*nodepb.PeersResponse_Peer, len(s.Members))
	var asking sync.WaitGroup
	for i, m := range s.Members {
		if m.Self {
			continue
		}
		asking.Go(func() {
			for _, p := range l.askPeers(ctx, m.ID).GetPeers() {
				if p.Id == m.ID {
					answers[i] = &nodepb.PeersResponse_Peer{
						Id: p.Id, AppliedIndex: p.AppliedIndex, Version: p.Version, LastContactUs: -1, DiskFree: p.DiskFree,
					}
				}
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(answers, func(p *nodepb.PeersResponse_Peer) bool { return p == nil })
}

// askPeers returns what node id reports of the members; nil without an answer.
func (l *Log) askPeers(ctx context.Context, id string) *nodepb.PeersResponse {
	reply := &nodepb.PeersResponse{}
	if payload, err := l.cluster.Call(ctx, id, methodPeers, nil); err != nil || proto.Unmarshal(payload, reply) != nil {
		return nil
	}
	return reply
}

// reportPeers is what this node, leading, knows of all nodes and itself.
func (l *Log) reportPeers() *nodepb.PeersResponse {
	reply := l.peers.report(l.config.Clock.Monotonic())
	reply.Peers = append(reply.Peers, &nodepb.PeersResponse_Peer{
		Id: l.cluster.NodeID(), AppliedIndex: l.cluster.AppliedIndex(), Version: l.config.Version,
		DiskFree: l.cluster.DiskFree(),
	})
	if _, leading := l.cluster.Leading(); !leading {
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

// answerWithin is how long a member's last answer to the leader's heartbeat counts. Heartbeats come each
// heartbeatInterval.
const answerWithin = 3 * time.Second

// answers reports whether a member has answered the leader lately, or is the leader.
func answers(p *nodepb.PeersResponse_Peer) bool {
	return p.LastContactUs >= 0 && p.LastContactUs < answerWithin.Microseconds()
}

// peerReportTimeout bounds the question to the leader, and then to all, for a page that must come in any case.
const peerReportTimeout = time.Second

func (l *Log) member(m cluster.Member, s cluster.Status, report *nodepb.PeersResponse_Peer) session.Member {
	out := memberFrom(m)
	switch {
	case m.Self:
		out.Applied, out.Version, out.DiskFree = s.AppliedIndex, l.config.Version, l.cluster.DiskFree()
		if !m.Leader && s.LastContact >= 0 {
			out.LastContact = s.LastContact
		}
	case report != nil:
		out.Applied, out.Version, out.DiskFree = report.AppliedIndex, report.Version, report.DiskFree
		if report.LastContactUs >= 0 {
			out.LastContact = time.Duration(report.LastContactUs) * time.Microsecond
		}
	}
	if out.Applied != 0 && s.CommitIndex > out.Applied {
		out.Lag = s.CommitIndex - out.Applied
	}
	return out
}

func memberFrom(m cluster.Member) session.Member {
	out := session.Member{
		ID: m.ID, Name: m.Name, PeerAddress: m.PeerAddress, APIAddress: m.APIAddress, GossipAddress: m.GossipAddress,
		Role: roleOf(m), Healthy: m.Healthy, State: "unreachable", FormatLevel: m.FormatLevel, LastContact: -1,
	}
	if m.Alive {
		out.State = session.Alive
	}
	return out
}

// roleOf names a member's role as the API spells it.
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

// clusterError translates the cluster's errors.
func clusterError(err error) error {
	if err == nil {
		return nil
	}
	var e *cluster.Error
	if !errors.As(err, &e) {
		return session.AsError("change the cluster", err)
	}
	code := session.CodeInternal
	switch e.Code {
	case cluster.CodeNotLeader, cluster.CodeNoLeader:
		return session.ErrNoQuorum()
	case cluster.CodeOutcomeUnknown:
		return session.ErrOutcomeUnknown()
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
