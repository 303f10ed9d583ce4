package dev

import (
	"net"
	"path/filepath"
	"strconv"
)

// freePort is the address at which a listener gets a port from the kernel.
const freePort = "127.0.0.1:0"

// layout holds a node's addresses and data directory.
type layout struct {
	name              string
	api, peer, gossip string       // host:port
	redis             string       // host:port of the Redis protocol
	sentinel          string       // host:port of Sentinel discovery
	peerListener      net.Listener // bound to peer; nil = the node binds it
	dir               string
}

func (p layout) url() string { return "http://" + p.api }

// newLayouts assigns ports: basePort, +10 and +20 for the APIs, +1 for peers, +2 for gossip, +3 for the Redis protocol
// and +4 for Sentinel discovery. If basePort is 0, every address is freePort.
func newLayouts(basePort int, dir string) []layout {
	layouts := make([]layout, nodes)
	for i := range layouts {
		address := func(offset int) string {
			if basePort == 0 {
				return freePort
			}
			return net.JoinHostPort("127.0.0.1", strconv.Itoa(basePort+10*i+offset))
		}
		name := "node" + strconv.Itoa(i+1)
		layouts[i] = layout{
			name:     name,
			api:      address(0),
			peer:     address(1),
			gossip:   address(2),
			redis:    address(3),
			sentinel: address(4),
			dir:      filepath.Join(dir, name),
		}
	}
	return layouts
}
