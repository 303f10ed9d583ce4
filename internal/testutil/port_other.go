//go:build !linux

package testutil

import (
	"context"
	"io"
	"net"
)

// holdPort only checks that the loopback port is free for TCP: on other systems, a bound socket would keep the test's
// own server from listening. The port's block keeps other tests away.
func holdPort(port int) (io.Closer, error) {
	var config net.ListenConfig
	l, err := config.Listen(context.Background(), "tcp", loopback(port))
	if err != nil {
		return nil, err
	}
	return l, l.Close()
}
