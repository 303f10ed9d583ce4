package server

import (
	"cmp"
	"runtime"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/audit"
)

// nodeMemoryBytes is a node's memory in bytes. On a small node, its methods lower the limits of the buffers that the
// cluster's memory budget for stored data does not cover. docs/operations.md lists each buffer's share.
type nodeMemoryBytes int64

// auditLineBytes is about the memory of a queued login event with the longest user agent.
const auditLineBytes = 1 << 10

func (m nodeMemoryBytes) applyNodeLimits(c *node.Config) {
	c.MemoryBytes = int64(m)
	c.Limits.QueueBytes = int(min(nodeMemoryBytes(c.Limits.QueueBytes), m/16))
	c.Limits.LocalAttributeBytes = int(min(nodeMemoryBytes(c.Limits.LocalAttributeBytes), m/32))
	c.Audit.QueueLines = int(min(audit.DefaultQueueLines, m/16/auditLineBytes))
	hashBytes := nodeMemoryBytes(cmp.Or(c.Hashing.Params, auth.DefaultArgon2Params()).MemoryKiB) << 10
	c.Hashing.Concurrent = max(1, min(runtime.GOMAXPROCS(0), int(m/16/hashBytes)))
}

func (m nodeMemoryBytes) applyAPILimits(c *api.Config) {
	c.MaxHeldBytes = min(c.MaxHeldBytes, max(int64(m)/32, 4*c.MaxOperatorBodyBytes))
}

// applyRedisLimits scales the Redis port's buffer limits to the node's memory, but leaves each application space for
// two commands of the maximum size.
func (m nodeMemoryBytes) applyRedisLimits(c *redis.Config) {
	c.MaxHeldBytes = min(c.MaxHeldBytes, max(int64(m)/16, 4*int64(c.MaxCommandBytes)))
}

// connectionLimit returns the limit of each client port.
func (m nodeMemoryBytes) connectionLimit() int { return int(m / (256 << 10)) }
