package server

import (
	"cmp"
	"runtime"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node"
)

// nodeMemory is a node's memory in bytes. On a small node it lowers the limits of buffers outside the cluster's budget.
// docs/operations.md lists the fractions.
type nodeMemory int64

func (m nodeMemory) applyNodeLimits(c *node.Config) {
	c.MemoryBytes = int64(m)
	c.Limits.QueueBytes = int(min(nodeMemory(c.Limits.QueueBytes), m/16))
	c.Limits.LocalAttributeBytes = int(min(nodeMemory(c.Limits.LocalAttributeBytes), m/32))
	hashBytes := nodeMemory(cmp.Or(c.Hashing.Params, auth.DefaultArgon2Params()).MemoryKiB) << 10
	c.Hashing.Concurrent = max(1, min(runtime.GOMAXPROCS(0), int(m/16/hashBytes)))
}

func (m nodeMemory) applyAPILimits(c *api.Config) {
	c.MaxHeldBytes = min(c.MaxHeldBytes, max(int64(m)/32, 4*c.MaxOperatorBodyBytes))
}

// applyRedisLimits leaves each application enough for two commands of the largest size.
func (m nodeMemory) applyRedisLimits(c *redis.Config) {
	c.MaxHeldBytes = min(c.MaxHeldBytes, max(int64(m)/16, 4*int64(c.MaxCommandBytes)))
}

// connectionLimit returns the limit of each client port.
func (m nodeMemory) connectionLimit() int { return int(m / (256 << 10)) }
