//go:build integration

package e2e_test

import (
	"net"
	"os"
	"os/exec"
	"regexp"
	"syscall"
	"testing"
	"unsafe"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const ownNetworkVariable = "HYDRASTORE_E2E_OWN_NETWORK"

// inOwnNetwork reports whether this test runs in its own network namespace. If not, it reruns the test in one, where
// thousands of connections disturb no other test, and reports the result.
func inOwnNetwork(t *testing.T) bool {
	t.Helper()
	if os.Getenv(ownNetworkVariable) != "" {
		turnLoopbackOn(t)
		return true
	}
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+regexp.QuoteMeta(t.Name())+"$")
	again.Env = append(os.Environ(), ownNetworkVariable+"=1", "HYDRASTORE_E2E_BINARY="+mustBinary(t))
	again.SysProcAttr = testutil.KillWithParent()
	again.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET
	again.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
	again.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	output, err := again.CombinedOutput()
	if again.Process == nil {
		if testutil.Integration {
			t.Fatalf("this test needs a network namespace of its own: %v", err)
		}
		t.Skipf("this machine allows no network namespace, so this test cannot run: %v", err)
	}
	t.Logf("in a network of its own:\n%s", output)
	if err != nil {
		t.Fail()
	}
	return false
}

// turnLoopbackOn brings up the loopback interface of a new network namespace.
func turnLoopbackOn(t *testing.T) {
	t.Helper()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_DGRAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(socket)
	request := struct {
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}{flags: syscall.IFF_UP}
	copy(request.name[:], "lo")
	_, _, code := syscall.Syscall(
		syscall.SYS_IOCTL,
		uintptr(socket),
		syscall.SIOCSIFFLAGS,
		uintptr(unsafe.Pointer(&request)),
	)
	if code != 0 {
		t.Fatalf("turn the loopback interface on: %v", code)
	}
}

// connectFrom opens a connection from a given local address.
func connectFrom(network, address string, from net.IP) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout, LocalAddr: &net.TCPAddr{IP: from}}
	if network == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: from}
	}
	return dialer.Dial(network, address)
}
