package cluster

// WaitingReads returns how many callers wait for a round of c's confirmer.
func WaitingReads(c *Cluster) int {
	return c.confirmer.WaiterCount()
}

// ConfiguredAddress returns id's address in Raft's configuration.
func ConfiguredAddress(c *Cluster, id string) string {
	s, _ := c.raftServer(id)
	return string(s.Address)
}
