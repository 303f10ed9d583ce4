package connlimit

// The estimates of what a connection charges to Limits.Memory. The first two follow the live heap and stacks of a node
// with 1,500 Redis or Sentinel connections in each state (docs/adr/0203-connections-of-a-full-node.md). The third is
// calculated.
const (
	// connBytes covers the stacks, the read buffer, the server's state and the keys of TLS.
	connBytes = 32 << 10
	// writeBytes covers what a blocked write holds: the server's buffer, its TLS record, and a further goroutine.
	writeBytes = 48 << 10
	// handshakeBytesPerInput is the memory of an unfinished TLS handshake for each byte of its input. crypto/tls keeps
	// the parsed ClientHello, in which a list element of two bytes takes up to 24.
	handshakeBytesPerInput = 16
)

// ChargeMemory adds to the estimate of the memory that the process holds for the connection; see Limits.Memory. bytes
// is negative for memory that was freed.
func (c *Conn) ChargeMemory(bytes int64) { c.memory.Charge(bytes) }

// chargeHandshake counts input that may belong to a TLS handshake.
func (c *Conn) chargeHandshake(inputBytes int) {
	if c.memory == nil || !c.limiter.limits.TLS || c.established.Load() {
		return
	}
	bytes := int64(inputBytes) * handshakeBytesPerInput
	c.handshakeBytes.Add(bytes)
	c.memory.Charge(bytes)
}

// touchMemory spares a connection that has just received a command. Without an owner, a flood could do so for all its
// connections, and those of new clients would be evicted.
func (c *Conn) touchMemory(inputBytes int) {
	if inputBytes > 0 && c.owner.Load() != nil {
		c.memory.Touch()
	}
}

// establish records that the connection is in use or pinned. Its TLS handshake has therefore ended.
func (c *Conn) establish() {
	if wasEstablished := c.established.Swap(true); !wasEstablished {
		c.memory.Charge(-c.handshakeBytes.Swap(0))
	}
	c.forgetReceived()
}
