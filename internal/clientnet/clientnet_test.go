package clientnet_test

import (
	"net/netip"
	"testing"

	"github.com/hydrastore/hydrastore/internal/clientnet"
)

func TestNetwork(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"192.0.2.7": "192.0.2.7", "::ffff:192.0.2.7": "192.0.2.7",
		"64:ff9b::192.0.2.7": "192.0.2.7", "64:ff9b::1:192.0.2.7": "0.0.0.0",
		"2001:db8::1": "2001:db8::", "2001:db8:0:0:ffff::": "2001:db8::", "2001:db8:0:1::1": "2001:db8:0:1::",
		"fe80::1%eth0": "fe80::",
		"::1":          "::", "0.0.0.0": "0.0.0.0",
	} {
		if got := clientnet.Network(netip.MustParseAddr(address)); got != netip.MustParseAddr(want) {
			t.Errorf("the network of %s: got %s, want %s", address, got, want)
		}
	}
	if got := clientnet.Network(netip.Addr{}); got.IsValid() {
		t.Errorf("the network of no address: got %s", got)
	}
}

func TestSubnet(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"192.0.2.7": "192.0.2.0", "::ffff:192.0.2.7": "192.0.2.0", "192.0.3.7": "192.0.3.0",
		"64:ff9b::192.0.2.7": "192.0.2.0",
		"2001:db8::1":        "2001:db8::", "2001:db8:0:ffff::1": "2001:db8::", "2001:db8:1::1": "2001:db8:1::",
		"fe80::1%eth0": "fe80::",
	} {
		if got := clientnet.Subnet(netip.MustParseAddr(address)); got != netip.MustParseAddr(want) {
			t.Errorf("the subnet of %s: got %s, want %s", address, got, want)
		}
	}
	if got := clientnet.Subnet(netip.Addr{}); got.IsValid() {
		t.Errorf("the subnet of no address: got %s", got)
	}
}

func TestAllocation(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"192.0.2.7": "192.0.0.0", "::ffff:198.51.100.7": "198.51.0.0", "2001:db8:ffff::1": "2001:db8::",
	} {
		if got := clientnet.Allocation(netip.MustParseAddr(address)); got != netip.MustParseAddr(want) {
			t.Errorf("the allocation of %s: got %s, want %s", address, got, want)
		}
	}
}

func TestMasks_AreIdempotent(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"192.0.2.7", "::1", "::ffff:192.0.2.7", "64:ff9b::192.0.2.7", "64:ff9b::1:0:0"} {
		for _, mask := range []func(netip.Addr) netip.Addr{clientnet.Network, clientnet.Subnet, clientnet.Allocation} {
			if once := mask(netip.MustParseAddr(address)); mask(once) != once {
				t.Errorf("%s: got %s, and then %s", address, once, mask(once))
			}
		}
	}
}
