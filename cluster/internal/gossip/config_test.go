package gossip_test

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/hydrastore/hydrastore/cluster/internal/gossip"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestStart_RejectsInvalidConfig(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name     string
		set      func(*gossip.Config)
		contains string
	}{
		{"no name", func(c *gossip.Config) { c.Name = "" }, "node name"},
		{"no label", func(c *gossip.Config) { c.Label = "" }, "label is required"},
		{"long label", func(c *gossip.Config) { c.Label = strings.Repeat("x", 256) }, "255"},
		{"long meta", func(c *gossip.Config) { c.Meta = make([]byte, 513) }, "512"},
		{"no key", func(c *gossip.Config) { c.Keyring = nil }, "a key is required"},
		{"bad key", func(c *gossip.Config) { c.Keyring = [][]byte{key1, key2[:17]} }, "key 2 of 2"},
		{"too many keys", func(c *gossip.Config) { c.Keyring = make([][]byte, 17) }, "the maximum is 16"},
		{"profile", func(c *gossip.Config) { c.Profile = "moon" }, "moon"},
		{"address without port", func(c *gossip.Config) { c.BindAddr = "127.0.0.1" }, "host:port"},
		{"port not a number", func(c *gossip.Config) { c.BindAddr = "127.0.0.1:http" }, "65535"},
		{"advertised without port", func(c *gossip.Config) { c.AdvertiseAddr = "127.0.0.1" }, "host:port"},
		{"advertised port without a bound one", func(c *gossip.Config) { c.AdvertiseAddr = "127.0.0.1:7" },
			"fixed bind port"},
		{"unknown name", func(c *gossip.Config) { c.BindAddr = "no-such-host.invalid:0" }, "no-such-host.invalid"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			cfg := gossip.Config{
				Name:     "a",
				Label:    "cluster-1",
				BindAddr: "127.0.0.1:0",
				Profile:  gossip.Loopback,
				Keyring:  [][]byte{key1},
			}
			tc.set(&cfg)
			p, err := gossip.Start(bounded(t), cfg)
			if err == nil {
				p.Shutdown()
				t.Fatal("started")
			}
			if !strings.Contains(err.Error(), tc.contains) {
				t.Errorf("error %q does not contain %q", err, tc.contains)
			}
			noKeys(t, err.Error())
		})
	}
}

func TestStart_PortInUse(t *testing.T) {
	t.Parallel()
	for network, occupy := range map[string]func(address string) (io.Closer, error){
		"tcp": func(address string) (io.Closer, error) { return net.Listen("tcp", address) },
		"udp": func(address string) (io.Closer, error) { return net.ListenPacket("udp", address) },
	} {
		address := testutil.ReserveAddress(t)
		occupant, err := occupy(address)
		if err != nil {
			t.Fatal(err)
		}
		defer occupant.Close()
		cfg := gossip.Config{Name: "a", Label: "cluster-1", BindAddr: address, Keyring: [][]byte{key1}}
		if _, err := gossip.Start(bounded(t), cfg); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("%s: got %v, want %v", network, err, syscall.EADDRINUSE)
		}
	}
}

func TestStart_Addresses(t *testing.T) {
	t.Parallel()
	byName := start(t, gossip.Config{Name: "a", BindAddr: "localhost:0"})
	host, _, err := net.SplitHostPort(byName.Addr())
	if err != nil || !net.ParseIP(host).IsLoopback() {
		t.Errorf("bound to localhost, address %q: a name must not mean every interface", byName.Addr())
	}
	advertised := start(t, gossip.Config{Name: "b", BindAddr: "127.0.0.1:0", AdvertiseAddr: "localhost:0"})
	if host, port, err := net.SplitHostPort(advertised.Addr()); err != nil || host != "127.0.0.1" || port == "0" {
		t.Errorf("address = %q, want the advertised host, resolved, with the bound port", advertised.Addr())
	}
}

// logBuffer is a log that a test can read while it is written.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func (b *logBuffer) logger() *slog.Logger {
	return slog.New(slog.NewJSONHandler(b, &slog.HandlerOptions{Level: slog.LevelDebug}))
}
