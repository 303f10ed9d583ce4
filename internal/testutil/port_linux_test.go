package testutil_test

import (
	"errors"
	"net/netip"
	"syscall"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestReserveAddress_StaysBound(t *testing.T) {
	t.Parallel()
	address := netip.MustParseAddrPort(testutil.ReserveAddress(t))
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(fd)
	err = syscall.Bind(fd, &syscall.SockaddrInet4{Port: int(address.Port()), Addr: address.Addr().As4()})
	if !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("bind without SO_REUSEADDR: got %v, want %v", err, syscall.EADDRINUSE)
	}
}
