package fairqueue

import "net/netip"

// Principal identifies the holder of a valid key. It is comparable.
type Principal struct {
	// Name is that of a user, service, application or peer. It is empty for anonymous sessions.
	Name string
	// ServicePolicy is the policy of the key's session if a service has created it. A service can log in any number of
	// users, so those of one policy form a group. Every other principal is a group of its own.
	ServicePolicy string
}

func (p Principal) path(subnet netip.Addr) []string {
	if p.ServicePolicy != "" {
		return []string{"policy " + p.ServicePolicy, p.Name, subnet.String()}
	}
	return []string{"principal " + p.Name, "", subnet.String()}
}
