package cluster

import (
	"context"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"google.golang.org/protobuf/proto"
)

// If a data directory is copied and the copy is started elsewhere, two processes share one node id. The first keeps the
// id; the members reject the second, which exits. Each process generates a random run id, which distinguishes a node
// that changed address from a copy.

// checkDuplicateID aborts a start from a copied directory before this node can vote. It probes the address that the
// node had at its last start.
func (c *Cluster) checkDuplicateID(ctx context.Context) error {
	addr := c.PeerAddress()
	if last := c.identity.get().PeerAddress; last != "" && last != addr && c.queryPeerProcessRunID(ctx, last,
		c.NodeID()) != "" {
		return c.duplicateIDError(c.NodeID(), last)
	}
	if c.identity.get().PeerAddress == addr {
		return nil
	}
	return c.identity.update(func(id *nodeIdentity) { id.PeerAddress = addr })
}

// verifyAnnouncement verifies and stores the member record m that a process announced. It returns ErrDuplicateID if
// another live process has the same node id, and may block for livenessTimeout. If m comes from a new process, the
// returned record has a higher incarnation (start count) than the known one, because a process on a copied data
// directory may have started more often than the original.
func (c *Cluster) verifyAnnouncement(ctx context.Context, m *clusterpb.Member) (*clusterpb.Member, error) {
	known := c.latestMemberRecord(m.GetId())
	if known != nil && known.GetRunId() != m.GetRunId() {
		run := c.queryPeerProcessRunID(ctx, known.GetPeerAddress(), m.GetId())
		if run != "" && run != m.GetRunId() {
			return nil, c.duplicateIDError(m.GetId(), known.GetPeerAddress())
		}
		if known.GetIncarnation() >= m.GetIncarnation() {
			m = proto.CloneOf(m)
			m.Incarnation = known.GetIncarnation() + 1
		}
	}
	c.peers.recordAnnouncement(m)
	return m, nil
}

// verifyAnnouncementAsync runs verifyAnnouncement in the background on a member record from gossip, which may be stale.
func (c *Cluster) verifyAnnouncementAsync(m *clusterpb.Member) {
	known := c.latestMemberRecord(m.GetId())
	old := known.GetRunId() == m.GetRunId() || known.GetIncarnation() >= m.GetIncarnation()
	if old || m.GetId() == c.NodeID() || !c.peers.beginDuplicateIDCheck(m.GetId()) {
		return
	}
	c.goBackground(func(ctx context.Context) {
		defer c.peers.endDuplicateIDCheck(m.GetId())
		if _, err := c.verifyAnnouncement(ctx, m); err != nil {
			c.log.Warn("rejected a second process with the id of a member; if it runs on a copy of the data directory, start "+
				"it with an empty one",
				"member", m.GetId(), "address", m.GetPeerAddress(), "error", err)
		}
	})
}

// queryPeerProcessRunID returns the run id of the process that responds as node id at addr, or "" if there is none.
func (c *Cluster) queryPeerProcessRunID(ctx context.Context, addr, id string) string {
	if id == c.NodeID() && addr == c.PeerAddress() {
		return c.runID
	}
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	var a clusterpb.Probe
	to := link.Peer{Addr: addr, NodeID: id}
	if err := c.callProtobufRPC(ctx, to, link.PurposeBootstrap, methodProbe, c.bootstrap.localBootstrapState(),
		&a); err != nil {
		return ""
	}
	return a.GetRunId()
}

func (c *Cluster) duplicateIDError(id, addr string) error {
	return newError(CodeDuplicateID, "node %s is already running at %s, so this data directory is a copy: stop one of "+
		"the two; to add a node, start it with an empty data directory", id, addr)
}
