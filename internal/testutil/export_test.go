package testutil

import "testing"

// PortPool is the ports of a simulated process.
type PortPool struct {
	t    *testing.T
	pool portPool
}

// NewPortPool returns a pool that lasts until the test ends.
func NewPortPool(t *testing.T) *PortPool {
	p := &PortPool{t: t}
	t.Cleanup(func() {
		for _, claim := range p.pool.claims {
			claim.Close()
		}
	})
	return p
}

// Reserve is ReserveAddress.
func (p *PortPool) Reserve() string {
	p.t.Helper()
	address, release, err := p.pool.reserve()
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(release)
	return address
}

// Next returns the address that Reserve tries next. Reserve must have been called.
func (p *PortPool) Next() string { return loopback(p.pool.unused[0]) }
