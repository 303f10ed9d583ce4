package cluster

import (
	"context"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"google.golang.org/protobuf/proto"
)

// A data folder may be copied, and the copy started elsewhere. Two processes then have one node id. Whoever has the id
// first keeps it: the other members refuse the second one, which ends. Each process draws a name of its own (run), so
// that a node that has moved can be told from a copy.

// refuseStart ends a start on a copied folder before this node votes for anybody. It asks at the address that the node
// had at its last start.
func (c *Cluster) refuseStart(ctx context.Context) error {
	addr := c.PeerAddress()
	if last := c.ident.get().PeerAddress; last != "" && last != addr && c.runAt(ctx, last, c.NodeID()) != "" {
		return c.copied(c.NodeID(), last)
	}
	if c.ident.get().PeerAddress == addr {
		return nil
	}
	return c.ident.update(func(id *identity) { id.PeerAddress = addr })
}

// verifyClaim takes in what a process says about the node whose id it has. The error is ErrCopy if another process has
// the id and answers. It may take livenessProbe. The claim that it returns is newer than all that is known of the node:
// a copy may have counted more starts than the node itself.
func (c *Cluster) verifyClaim(ctx context.Context, m *clusterpb.Member) (*clusterpb.Member, error) {
	known := c.latest(m.GetId())
	if known != nil && known.GetRunId() != m.GetRunId() {
		run := c.runAt(ctx, known.GetPeerAddress(), m.GetId())
		if run != "" && run != m.GetRunId() {
			return nil, c.copied(m.GetId(), known.GetPeerAddress())
		}
		if known.GetIncarnation() >= m.GetIncarnation() {
			m = proto.CloneOf(m)
			m.Incarnation = known.GetIncarnation() + 1
		}
	}
	c.peers.claim(m)
	return m, nil
}

// verifyClaimLater takes in what gossip says of a node, which may be old.
func (c *Cluster) verifyClaimLater(m *clusterpb.Member) {
	known := c.latest(m.GetId())
	old := known.GetRunId() == m.GetRunId() || known.GetIncarnation() >= m.GetIncarnation()
	if old || m.GetId() == c.NodeID() || !c.peers.ask(m.GetId()) {
		return
	}
	c.goBackground(func(ctx context.Context) {
		defer c.peers.asked(m.GetId())
		if _, err := c.verifyClaim(ctx, m); err != nil {
			c.log.Warn("a second process has the id of a member and is not let in; "+
				"if it runs on a copy of the data folder, start it with an empty one",
				"member", m.GetId(), "address", m.GetPeerAddress(), "error", err)
		}
	})
}

// runAt returns the run of the process with a node's id that answers at an address; "" if none does.
func (c *Cluster) runAt(ctx context.Context, addr, id string) string {
	if id == c.NodeID() && addr == c.PeerAddress() {
		return c.run
	}
	ctx, cancel := context.WithTimeout(ctx, livenessProbe)
	defer cancel()
	var a clusterpb.Probe
	to := link.Peer{Addr: addr, NodeID: id}
	if err := c.ask(ctx, to, link.PurposeBootstrap, methodProbe, c.bootstrap.report(), &a); err != nil {
		return ""
	}
	return a.GetRunId()
}

func (c *Cluster) copied(id, addr string) error {
	return newError(CodeCopy, "node %s runs at %s already, so this data folder is a copy of its: "+
		"stop one of the two; to add a node, start it with an empty data folder", id, addr)
}
