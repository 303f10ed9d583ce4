package redis_test

import (
	"bufio"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// pipeListener accepts connections in memory. They have no buffers, and work with testing/synctest.
type pipeListener struct {
	net.Listener
	conns chan net.Conn
}

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, open := <-l.conns; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (pipeListener) Close() error { return nil }

// openPipe starts a server with one authenticated connection in memory.
func openPipe(t *testing.T) (*fixture, *wire) {
	h := &fixture{t: t, faults: &faults{node: nodetest.New(t, nodetest.Options{})}, metrics: prometheus.NewRegistry()}
	h = h.withApplication(session.Application{Name: "shop"})
	config := redis.DefaultConfig()
	config.Registerer = h.metrics
	server, err := redis.New(config, h.faults)
	if err != nil {
		t.Fatal(err)
	}
	client, accepted := net.Pipe()
	l := pipeListener{conns: make(chan net.Conn, 1)}
	l.conns <- accepted
	go server.Serve(l)
	t.Cleanup(func() {
		client.Close()
		server.Shutdown(t.Context())
		close(l.conns)
	})
	w := &wire{t, client, bufio.NewReader(client)}
	w.play("+OK", "AUTH "+h.secret.Reveal())
	return h, w
}

func TestRejections_SlowDownTheirConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, w := openPipe(t)
		h.fail(fairqueue.ErrOverloaded("writes"))
		began := time.Now()
		for range 401 {
			w.play("-LOADING …", "SET k v")
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("a burst of 200 rejections and 201 more took %v, want 1s", took)
		}
	})
}

func TestBudget_ChargesPendingErrorReplies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, w := openPipe(t)
		w.send(strings.Repeat("a b\n", 400))
		synctest.Wait()
		if held := h.held(); held < 300_000 {
			t.Errorf("400 unsent errors are charged with %v bytes", held)
		}
	})
}
