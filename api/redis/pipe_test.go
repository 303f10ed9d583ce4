package redis_test

import (
	"bufio"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/contract"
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
func openPipe(t *testing.T, config redis.Config) (*fixture, *wire) {
	h := &fixture{t: t, faults: &faults{node: nodetest.New(t, nodetest.Options{})}, metrics: prometheus.NewRegistry()}
	h = h.withApplication(session.Application{Name: "shop"})
	config.Registerer = h.metrics
	server, err := redis.New(config, h.faults)
	if err != nil {
		t.Fatal(err)
	}
	h.server = server
	return h, h.openPipe()
}

// openPipe returns a further authenticated connection to the server of func openPipe.
func (h *fixture) openPipe() *wire {
	t, server := h.t, h.server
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
	return w
}

func TestRejections_SlowDownTheirConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, w := openPipe(t, redis.DefaultConfig())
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

// fiftyRejections is the size of a command whose rejection counts 50 times.
const fiftyRejections = 50 * 64 << 10

func TestRejections_ArePacedByTheirSize(t *testing.T) {
	t.Parallel()
	set := encode("SET", "k", strings.Repeat("v", fiftyRejections))
	overloaded := fairqueue.ErrOverloaded("writes")
	for name, test := range map[string]struct {
		fault   error
		request string
		replies []string
		want    time.Duration
	}{
		"command":     {overloaded, set, []string{"-REJECTED …"}, time.Second},
		"transaction": {overloaded, "MULTI\r\n" + set + "EXEC\r\n", []string{"+OK", "+QUEUED", "-REJECTED …"}, time.Second},
		"no quorum":   {contract.ErrNoQuorum(), set, []string{"-REJECTED …"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h, w := openPipe(t, redis.DefaultConfig())
				h.fail(test.fault)
				if took := w.repeat(9, test.request, test.replies...); took != test.want {
					t.Errorf("a burst of four rejections and five more took %v, want %v", took, test.want)
				}
			})
		})
	}
}

func TestRejections_ForFullBuffersArePaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		config := redis.DefaultConfig()
		config.MaxCommandBytes = 4 << 20
		config.MaxHeldBytes = 8 << 20 // of which one application gets half
		_, w := openPipe(t, config)
		set := encode("SET", "k", strings.Repeat("v", fiftyRejections))
		took := w.repeat(9, "MULTI\r\n"+set+set+"DISCARD\r\n", "+OK", "+QUEUED", "-OOM …", "+OK")
		if took != time.Second {
			t.Errorf("a burst of four rejections and five more took %v, want 1s", took)
		}
	})
}

func TestRejections_SizeDelaysNoPipeline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, w := openPipe(t, redis.DefaultConfig())
		h.fail(fairqueue.ErrOverloaded("writes"))
		const rejected = "-REJECTED …"
		replies := slices.Repeat([]string{rejected}, 9)
		set := encode("SET", "k", strings.Repeat("v", fiftyRejections))
		if took := w.repeat(1, strings.Repeat(set, 9), replies...); took != 0 {
			t.Errorf("a pipeline took %v, want no pause", took)
		}
		if took := w.repeat(9, set, rejected); took != 0 {
			t.Errorf("later commands on its connection took %v, want no pause", took)
		}
	})
}

// repeat sends a request n times, checks its replies, and returns the time for all.
func (w *wire) repeat(n int, request string, replies ...string) time.Duration {
	w.t.Helper()
	began := time.Now()
	for range n {
		go w.send(request) // a pipe has no buffer for the early replies
		w.expect(replies...)
	}
	return time.Since(began)
}

func TestBudget_ChargesPendingErrorReplies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, w := openPipe(t, redis.DefaultConfig())
		w.send(strings.Repeat("a b\n", 400))
		synctest.Wait()
		if held := h.held(); held < 300_000 {
			t.Errorf("400 unsent errors are charged with %v bytes", held)
		}
	})
}
