package cluster

import "github.com/hydrastore/hydrastore/cluster/internal/link"

// openStandalone readies a node without a peer port: nobody can call it, and it calls nobody. It refuses the folder of
// a node whose cluster has others, because without them it could never lead.
func (c *Cluster) openStandalone() error {
	members, err := c.membersOnDisk()
	if err != nil {
		return err
	}
	if id := c.ident.get(); members > 1 || members == 0 && id.ClusterID != "" {
		return newError(CodeInvalid, "%s belongs to a node of a cluster with others: start it as that; "+
			"to go on alone, make a backup of the cluster and restore it into an empty folder", c.cfg.Dir)
	}
	c.link, err = link.Open(link.Config{Identity: c.linkIdentity, Logger: c.log})
	return err
}

// membersOnDisk returns how many members this node's cluster has, or will have when it is formed, by what lies in the
// data folder; 0 = it does not say.
func (c *Cluster) membersOnDisk() (int, error) {
	servers, err := c.lastServers()
	if err != nil {
		return 0, err
	}
	if p := c.ident.get().Proposal; len(servers) == 0 && p != nil {
		return len(p.Peers), nil
	}
	return len(servers), nil
}
