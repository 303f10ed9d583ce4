package connlimit_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/socketbudget"
)

// newChargedPort returns a port with TLS whose budget nobody enforces.
func newChargedPort(t *testing.T, total int) (port, *socketbudget.HeapBudget) {
	memory := socketbudget.NewHeap(func() int64 { return 0 }, slog.New(slog.DiscardHandler))
	return newPort(t, connlimit.Limits{Total: total, TLS: true, Memory: memory}), memory
}

func TestMemory_ChargesHandshakeUntilConnectionIsEstablished(t *testing.T) {
	t.Parallel()
	for name, establish := range map[string]func(*connlimit.Conn){
		"in use": func(c *connlimit.Conn) { c.SetInUse(true) },
		"pinned": func(c *connlimit.Conn) { c.Pin("shop") },
	} {
		p, memory := newChargedPort(t, 4)
		c, input := p.connect(name, "192.0.2.1"), make([]byte, 1000)
		base := memory.Bytes()
		_, _ = c.Read(input) // never fails
		if got := memory.Bytes() - base; got < 12*int64(len(input)) {
			t.Errorf("%s: the handshake is charged %d bytes", name, got)
		}
		establish(c)
		c.SetInUse(false)
		_, _ = c.Read(input)
		if got := memory.Bytes(); got != base {
			t.Errorf("%s: got %d bytes afterwards, want %d", name, got, base)
		}
	}
}

// observedConn calls onWrite during each write.
type observedConn struct {
	fakeConn
	onWrite func()
}

func (c *observedConn) Write(p []byte) (int, error) {
	c.onWrite()
	return len(p), nil
}

func TestMemory_ChargesWriteWhileItLasts(t *testing.T) {
	t.Parallel()
	p, memory := newChargedPort(t, 4)
	var during int64
	c := p.set.Add(&observedConn{fakeConn{from: "192.0.2.1"}, func() { during = memory.Bytes() }})
	before := memory.Bytes()
	_, _ = c.Write([]byte("+OK\r\n")) // never fails
	if after := memory.Bytes(); during < before+32<<10 || after != before {
		t.Errorf("got %d bytes before, %d during and %d after the write", before, during, after)
	}
}

func TestMemory_CountsOnlyOpenConnections(t *testing.T) {
	t.Parallel()
	p, memory := newChargedPort(t, 1)
	p.connect("evicted", "192.0.2.1").ChargeMemory(1000)
	ofOne := memory.Bytes() - 1000
	open := p.connect("open", "192.0.2.1")
	open.SetInUse(true)
	p.connect("rejected", "192.0.2.1")
	p.wantClosed("evicted", "rejected")
	if got := memory.Bytes(); got != ofOne || got <= 0 {
		t.Errorf("got %d bytes, want the %d of one connection", got, ofOne)
	}
	open.Close()
	if got := memory.Bytes(); got != 0 {
		t.Errorf("got %d bytes without a connection", got)
	}
}

// newOwnedPort returns a port whose clients authenticate, and a function that evicts one connection for its memory. It
// needs a synctest bubble.
func newOwnedPort(t *testing.T) (_ port, evictOne func()) {
	var maxBytes int64
	memory := socketbudget.NewHeap(func() int64 { return maxBytes }, slog.New(slog.DiscardHandler))
	return newPort(t, connlimit.Limits{Total: 100, HasOwners: true, Memory: memory}), func() {
		maxBytes = memory.Bytes() - 1
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
		defer cancel()
		memory.Run(ctx)
	}
}

func TestMemory_ConnectionsWithoutOwnerDivideOneShare(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, evictOne := newOwnedPort(t)
		for _, name := range []string{"shop 1", "shop 2"} {
			p.connect(name, "192.0.2.1").SetOwner("shop")
		}
		p.connect("flood", "198.51.100.1").SetOwner("flood")
		p.connect("from its subnet", "198.51.100.2").ChargeMemory(1)
		p.connect("from that of the shop", "192.0.2.2")
		p.connect("from elsewhere", "203.0.113.1")
		evictOne()
		p.wantClosed("from its subnet")
	})
}

func TestMemory_InputSparesOnlyConnectionWithOwner(t *testing.T) {
	t.Parallel()
	for owner, want := range map[string]string{"shop": "idle", "": "busy"} {
		synctest.Test(t, func(t *testing.T) {
			p, evictOne := newOwnedPort(t)
			idle, busy := p.connect("idle", "192.0.2.1"), p.connect("busy", "192.0.2.1")
			if owner != "" {
				idle.SetOwner(owner)
				busy.SetOwner(owner)
			}
			busy.ChargeMemory(1000)
			<-time.After(time.Second)
			_, _ = busy.Read(make([]byte, 10)) // never fails
			evictOne()
			p.wantClosed(want)
		})
	}
}
