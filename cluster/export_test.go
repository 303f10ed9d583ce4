package cluster

import (
	"context"
	"sync/atomic"
)

// CountTermQueries returns a counter of the term queries that c starts from now on. No read may be in progress.
func CountTermQueries(c *Cluster) *atomic.Int64 {
	var count atomic.Int64
	c.confirmer.QueryTerm = func(ctx context.Context, id string) (uint64, error) {
		count.Add(1)
		return c.queryTerm(ctx, id)
	}
	return &count
}

// ConfiguredAddress returns id's address in Raft's configuration.
func ConfiguredAddress(c *Cluster, id string) string {
	s, _ := c.raftServer(id)
	return string(s.Address)
}
