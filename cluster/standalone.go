package cluster

import "github.com/hydrastore/hydrastore/cluster/internal/link"

// openStandalone prepares a node without a peer port. It rejects the directory of a multi-node cluster's member, which
// could never become leader alone.
func (c *Cluster) openStandalone() error {
	members, err := c.countMembersOnDisk()
	if err != nil {
		return err
	}
	id := c.identity.get()
	joinedWithoutLog := members == 0 && id.ClusterID != ""
	if members > 1 || joinedWithoutLog {
		return newError(CodeInvalid, "%s belongs to a member of a multi-node cluster: start it as such; to continue "+
			"standalone, back up the cluster and restore it into an empty directory", c.cfg.Dir)
	}
	c.link, err = link.Open(link.Config{Identity: c.handshakeIdentity, Logger: c.log})
	return err
}

// countMembersOnDisk returns the current or proposed size of the cluster according to the data directory, or 0 if
// unknown.
func (c *Cluster) countMembersOnDisk() (int, error) {
	servers, err := c.readRaftServersFromDisk()
	if err != nil {
		return 0, err
	}
	if p := c.identity.get().Proposal; len(servers) == 0 && p != nil {
		return len(p.Peers), nil
	}
	return len(servers), nil
}
