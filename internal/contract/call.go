package contract

import (
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/session"
)

// Call holds the caller's credentials and address, and the required consistency. Every service method takes a Call and
// authenticates it, so no protocol can skip authentication.
type Call struct {
	Key       session.Key // the caller's own key; zero = none
	Address   netip.Addr  // the caller's address, behind trusted proxies only
	UserAgent string
	// Audience is where the request arrived. Key must have that audience.
	Audience session.Audience
	// NoAdminScopes withholds AdminScopes: the request arrived at the public listener of a node with an admin listener.
	NoAdminScopes bool
	// Credentials authenticate this call instead of Key; nil = none. They do not work for requests about the caller's own
	// session.
	Credentials *Credentials
	// Subject is the session that a service or admin acts on; nil = the caller's own.
	Subject *session.PresentedKey
	// Operator marks a call over the node's own Unix socket: it acts as an admin without a key.
	Operator    bool
	Consistency Consistency
	MinIndex    session.LogPosition // makes a read local, after waiting until this index is applied
	// MaxAuthAge makes a Check fail with CodeReauthenticate if the user's last authentication is older; 0 = no limit.
	MaxAuthAge time.Duration
	// SecondFactor makes a Check fail unless that authentication included a second factor.
	SecondFactor bool
	// NoAttributes makes a Peek omit all attributes. It then waits behind no request for large ones, which a copy of the
	// key can send.
	NoAttributes bool
	// Subnets is the record by which the server of this call shares its processors; nil = none.
	Subnets *fairqueue.AuthenticatedSubnets
}

// MarkAuthenticated records in c.Subnets that the caller has presented a valid key or password of p.
func (c *Call) MarkAuthenticated(p fairqueue.Principal) {
	if c.Subnets != nil {
		c.Subnets.Add(clientnet.Subnet(c.Address), p)
	}
}

// Consistency is the consistency level of a read.
type Consistency string

const (
	// Linearizable reads see every write acknowledged anywhere before the read began. The default.
	Linearizable Consistency = ""
	// Local reads use this node's memory without contacting other nodes. They extend no timer.
	Local Consistency = "local"
)
