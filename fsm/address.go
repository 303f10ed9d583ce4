package fsm

import (
	"net/netip"

	"github.com/hydrastore/hydrastore/internal/clientnet"
)

func parseAddress(b []byte) netip.Addr {
	if len(b) != 16 || [16]byte(b) == ([16]byte{}) {
		return netip.Addr{}
	}
	return netip.AddrFrom16([16]byte(b)).Unmap()
}

// clientNetwork applies clientnet.Network to an address in 16-byte form. The result can be all zeros even for a known
// address.
func clientNetwork(address [16]byte) [16]byte {
	return clientnet.Network(netip.AddrFrom16(address)).As16()
}

// sameClientNetwork reports whether two addresses are in the same client network. An unknown address matches none.
func sameClientNetwork(a, b [16]byte) bool {
	return a != ([16]byte{}) && b != ([16]byte{}) && clientNetwork(a) == clientNetwork(b)
}
