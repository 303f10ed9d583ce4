package cluster

import (
	"slices"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/clusterpb"
	"github.com/hydrastore/hydrastore/cluster/internal/link"
)

// latestMemberRecord returns the newest known member record of a node, either announced by that node or stored in the
// log, or nil if there is none.
func (c *Cluster) latestMemberRecord(id string) *clusterpb.Member {
	record, claim := c.table.get(id), c.peers.lastAnnouncement(id)
	if claim != nil && claim.GetIncarnation() >= record.GetIncarnation() {
		return claim
	}
	return record
}

// addressOf returns the best known peer address of a member: from its latest record, or else its address at admission.
func (c *Cluster) addressOf(id string) (string, bool) {
	if m := c.latestMemberRecord(id); m.GetPeerAddress() != "" {
		return m.GetPeerAddress(), true
	}
	if s, member := c.raftServer(id); member {
		return addressInRaftConfig(s), true
	}
	return "", false
}

// peerAddressFromLog returns a member's peer address according to the log only: the address in its member record, or
// else the one it had when it joined.
func (c *Cluster) peerAddressFromLog(s raft.Server) string {
	if addr := c.table.get(string(s.ID)).GetPeerAddress(); addr != "" {
		return addr
	}
	return addressInRaftConfig(s)
}

// serverAddress returns the address stored in the Raft configuration: the node id plus the address at admission. It
// never changes, because Raft 1.7.3 has a data race on address changes (replication.go: updateLastAppended reads
// followerReplication.peer without the lock). A member that changes address updates its record instead. The id
// distinguishes two servers when one is admitted at the other's former address.
func serverAddress(id, addr string) raft.ServerAddress {
	return link.AddressWithNodeID(id, raft.ServerAddress(addr))
}

// addressInRaftConfig returns the address that a server had at admission.
func addressInRaftConfig(s raft.Server) string { return link.ParsePeerAddress(s.Address).Addr }

// ServerAddr implements raft.ServerAddressProvider. The result holds the address to dial and the node id to expect.
func (c *Cluster) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == c.NodeID() {
		return raft.ServerAddress(c.PeerAddress()), nil // the address Raft advertises
	}
	addr, ok := c.addressOf(string(id))
	if !ok {
		return "", newError(CodeUnknownNode, "no address is known for node %s", id)
	}
	return link.AddressWithNodeID(string(id), raft.ServerAddress(addr)), nil
}

// raftServers returns Raft's latest configuration; empty before bootstrap.
func (c *Cluster) raftServers() []raft.Server {
	r := c.raft.Load()
	if r == nil {
		return nil
	}
	return r.GetConfiguration().Configuration().Servers
}

// raftServer returns id's entry in Raft's latest configuration.
func (c *Cluster) raftServer(id string) (raft.Server, bool) {
	servers := c.raftServers()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
	if i < 0 {
		return raft.Server{}, false
	}
	return servers[i], true
}

// voterIDs returns the ids of the voters.
func (c *Cluster) voterIDs() []string {
	servers := c.raftServers()
	ids := make([]string, 0, len(servers))
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}
