package node

import "github.com/hydrastore/hydrastore/cluster"

// NewGossipKey generates a shared gossip key in the form that ParseGossipKeys reads.
func NewGossipKey() string { return cluster.NewGossipKey() }

// ParseGossipKeys decodes keys for Config.Cluster.GossipKeys. Its errors never contain a key.
func ParseGossipKeys(encoded []string) ([][]byte, error) { return cluster.ParseGossipKeys(encoded) }
