// Package clientnet maps a client's address to the networks by which logins, sessions and connections are limited. An
// address in ::ffff:0:0/96 or 64:ff9b::/96 counts as the IPv4 address that it contains.
package clientnet

import (
	"net/netip"
)

const (
	// callerPrefixBits is the IPv6 prefix length that identifies a caller: an ISP's customer gets at least a /64 (RFC
	// 6177) and chooses the remaining bits.
	callerPrefixBits = 64
	// subnetPrefixBits6 and subnetPrefixBits4 cover what one customer of an ISP may control: an IPv6 /48 (RFC 6177), or an
	// IPv4 /24, the smallest prefix routed on the internet.
	subnetPrefixBits6 = 48
	subnetPrefixBits4 = 24
	// allocationPrefixBits6 is the least that a registry allocates to an ISP (RIPE-738, section 4.3). Many IPv4
	// allocations are as large as the former class B.
	allocationPrefixBits6 = 32
	allocationPrefixBits4 = 16
)

// Network returns the part of an address that identifies one caller: the whole IPv4 address, or the IPv6 /64. An
// invalid address stays invalid.
func Network(a netip.Addr) netip.Addr { return maskAddr(a, callerPrefixBits, 32) }

// Subnet returns the prefix that one customer may control entirely: the IPv4 /24 or the IPv6 /48. An invalid address
// stays invalid.
func Subnet(a netip.Addr) netip.Addr { return maskAddr(a, subnetPrefixBits6, subnetPrefixBits4) }

// Allocation returns the prefix that an ISP may control entirely: the IPv4 /16 or the IPv6 /32. An invalid address
// stays invalid.
func Allocation(a netip.Addr) netip.Addr {
	return maskAddr(a, allocationPrefixBits6, allocationPrefixBits4)
}

// translatedIPv4 is the well-known prefix of IPv4/IPv6 translators (RFC 6052, section 2.1). Behind one, all IPv4
// clients would otherwise be one caller.
var translatedIPv4 = netip.MustParsePrefix("64:ff9b::/96")

// unmap is [netip.Addr.Unmap] that also undoes a translation.
func unmap(a netip.Addr) netip.Addr {
	if translatedIPv4.Contains(a) {
		bytes := a.As16()
		return netip.AddrFrom4([4]byte(bytes[12:]))
	}
	return a.Unmap()
}

func maskAddr(a netip.Addr, bits6, bits4 int) netip.Addr {
	a = unmap(a.WithZone(""))
	if !a.IsValid() {
		return a
	}
	bits := bits6
	if a.Is4() {
		bits = bits4
	}
	p, _ := a.Prefix(bits) // bits never exceeds the address length
	// The neighbours of translatedIPv4 mask to its first address. Snapshots are valid only if masking is idempotent.
	return unmap(p.Addr())
}
