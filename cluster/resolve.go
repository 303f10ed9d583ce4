package cluster

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
)

// maxIPsPerName limits the IP addresses of one host name: one of each family for every member.
const maxIPsPerName = 2 * maxMembers

// resolveAddress returns all IP addresses of addr (host:port), sorted. A name such as that of a headless Kubernetes
// Service stands for several nodes, and dialing it would reach only one. The lookup takes at most probeTimeout.
func (c *Cluster) resolveAddress(ctx context.Context, addr string) ([]netip.AddrPort, error) {
	if literal, err := netip.ParseAddrPort(addr); err == nil {
		return []netip.AddrPort{literal}, nil
	}
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("address %q: the port must be a number up to 65535", addr)
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var ips []netip.Addr
	if lookup := c.cfg.Faults.LookupIP; lookup != nil {
		ips, err = lookup(ctx, host)
	} else {
		ips, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	}
	if err != nil {
		return nil, err
	}
	if len(ips) > maxIPsPerName {
		return nil, fmt.Errorf("the name %s has %d addresses, at most %d", host, len(ips), maxIPsPerName)
	}
	addrs := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	return addrs, nil
}
