package testutil

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// Ports are below the kernel's ephemeral range, where an outgoing connection could take one before a node binds it,
// or while the node restarts.
const (
	firstPort     = 12_000
	portBlocks    = 40 // the number of test processes that can run at once
	portBlockSize = 500
)

var processPorts = sync.OnceValues(claimPortBlock)

// FreeAddress returns a loopback address that is free for TCP and UDP. No other test process gets it while this one
// runs; this one gets it again after about 500 calls. It is safe for concurrent use.
func FreeAddress() (string, error) {
	b, err := processPorts()
	if err != nil {
		return "", err
	}
	return b.address()
}

// portBlock allocates its ports round-robin.
type portBlock struct {
	claim net.Listener // on the first port; marks the block as taken for other processes
	start int

	mu   sync.Mutex
	next int
}

func claimPortBlock() (*portBlock, error) {
	var config net.ListenConfig
	for _, i := range rand.Perm(portBlocks) {
		start := firstPort + i*portBlockSize
		claim, err := config.Listen(context.Background(), "tcp", loopback(start))
		if err == nil {
			return &portBlock{claim: claim, start: start}, nil
		}
	}
	return nil, fmt.Errorf("find free ports: other processes hold all %d blocks", portBlocks)
}

func (b *portBlock) address() (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for range portBlockSize - 1 {
		b.next = b.next%(portBlockSize-1) + 1
		if address := loopback(b.start + b.next); isFree(address) {
			return address, nil
		}
	}
	return "", errors.New("find a free port: all ports of this process are in use")
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func isFree(address string) bool {
	var config net.ListenConfig
	stream, err := config.Listen(context.Background(), "tcp", address)
	if err != nil {
		return false
	}
	defer stream.Close()
	packets, err := config.ListenPacket(context.Background(), "udp", address)
	if err != nil {
		return false
	}
	packets.Close()
	return true
}
