package testutil

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
)

// Ports are below the kernel's default ephemeral range, so that no socket gets one by chance, for TCP or for UDP.
const (
	firstPort     = 12_000
	portBlocks    = 200 // shared by all test processes that run at once
	portBlockSize = 100
)

var processPorts = &portPool{}

// ReserveAddress returns a loopback address that belongs to the test until it ends, for TCP and UDP. Connections to it
// are refused until the test, or a program that it starts, listens there. A server can restart at the address.
//
// Listen on port 0 instead, unless the address must be known first or must outlive its listener.
func ReserveAddress(t testing.TB) string {
	t.Helper()
	address, release, err := processPorts.reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return address
}

// ReserveAddressUntilExit is ReserveAddress for a server that no single test owns.
func ReserveAddressUntilExit() (string, error) {
	address, _, err := processPorts.reserve()
	return address, err
}

// portPool holds the ports of one process. It claims them in blocks, which other test processes then skip.
type portPool struct {
	mu     sync.Mutex
	claims []net.Listener // on the first port of each block
	unused []int          // a queue, so that a port is reused as late as possible
}

// reserve binds the next port. It skips ports that another program uses.
func (p *portPool) reserve() (address string, release func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		if len(p.unused) == 0 {
			if err := p.claimBlock(); err != nil {
				return "", nil, err
			}
		}
		port := p.unused[0]
		p.unused = p.unused[1:]
		if !isFreeForUDP(port) {
			continue
		}
		if held, err := holdPort(port); err == nil {
			return loopback(port), func() { p.release(port, held) }, nil
		}
	}
}

func (p *portPool) release(port int, held io.Closer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	held.Close()
	p.unused = append(p.unused, port)
}

func (p *portPool) claimBlock() error {
	var config net.ListenConfig
	for _, block := range rand.Perm(portBlocks) {
		start := firstPort + block*portBlockSize
		claim, err := config.Listen(context.Background(), "tcp", loopback(start))
		if err != nil {
			continue
		}
		p.claims = append(p.claims, claim)
		for port := start + 1; port < start+portBlockSize; port++ {
			p.unused = append(p.unused, port)
		}
		return nil
	}
	return fmt.Errorf("reserve a port: all %d blocks of ports are taken", portBlocks)
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func isFreeForUDP(port int) bool {
	var config net.ListenConfig
	packets, err := config.ListenPacket(context.Background(), "udp", loopback(port))
	if err != nil {
		return false
	}
	packets.Close()
	return true
}
