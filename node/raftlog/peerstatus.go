package raftlog

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/node/nodepb"
)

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
