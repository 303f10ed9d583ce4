//go:build integration

package redis_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
	"github.com/hydrastore/hydrastore/session"
)

// requireRedis skips a test if redis-server is missing, unless all tests must run.
func requireRedis(t testing.TB) {
	t.Helper()
	_, err := redistest.Path()
	testutil.RequireExternal(t, err)
}

func startServer(t testing.TB, o redistest.Options) *redistest.Server {
	t.Helper()
	requireRedis(t)
	s, err := redistest.Start(t.Context(), t.TempDir(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

// rawClient returns a client that bypasses the store.
func rawClient(t testing.TB, o *goredis.Options) *goredis.Client {
	t.Helper()
	c := goredis.NewClient(o)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func awaitReady(t *testing.T, s *redis.Store) {
	t.Helper()
	var err error
	testutil.Eventually(t, "ready", func() bool { err = s.Ready(); return err == nil })
}

func put(t *testing.T, s *redis.Store, id, value string, expected string) string {
	t.Helper()
	version, err := s.Put(t.Context(), id, []byte(value), expected)
	if err != nil {
		t.Fatalf("put %s: %v", id, err)
	}
	return version
}

func get(t *testing.T, s *redis.Store, id string) storelog.Record {
	t.Helper()
	got, _, err := s.Get(t.Context(), id)
	if err != nil {
		t.Fatalf("get %s: %v", id, err)
	}
	return got[0]
}

// wantCode checks that err has one of the codes and a RetryAfter.
func wantCode(t *testing.T, what string, err error, codes ...session.Code) {
	t.Helper()
	var e *session.Error
	if !errors.As(err, &e) {
		t.Errorf("%s: got %v, want a coded error", what, err)
		return
	}
	for _, code := range codes {
		if e.Code == code {
			if e.RetryAfter <= 0 {
				t.Errorf("%s: %v has no RetryAfter", what, err)
			}
			return
		}
	}
	t.Errorf("%s: got %v, want %v", what, err, codes)
}

// lossyProxy is a proxy between a Store and its server that can drop replies.
type lossyProxy struct {
	listener net.Listener
	server   string
	work     sync.WaitGroup

	mu   sync.Mutex
	lose int    // the number of replies to drop
	word string // only for requests that contain it
	then func() // called after a reply is dropped, before the connection is closed
}

func startLossyProxy(t *testing.T, server string) *lossyProxy {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &lossyProxy{listener: l, server: server}
	ctx, stop := context.WithCancel(context.Background())
	p.work.Go(func() { p.accept(ctx) })
	t.Cleanup(func() { stop(); _ = l.Close(); p.work.Wait() })
	return p
}

func (p *lossyProxy) address() string { return p.listener.Addr().String() }

// dropReplies drops the replies to the next n requests that contain word, and closes their connections.
func (p *lossyProxy) dropReplies(n int, word string, then func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lose, p.word, p.then = n, word, then
}

func (p *lossyProxy) accept(ctx context.Context) {
	for {
		c, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.work.Go(func() { p.relay(ctx, c) })
	}
}

// relay forwards requests and replies alternately; no client in these tests pipelines writes.
func (p *lossyProxy) relay(ctx context.Context, from net.Conn) {
	defer from.Close()
	to, err := (&net.Dialer{}).DialContext(ctx, "tcp", p.server)
	if err != nil {
		return
	}
	defer to.Close()
	defer context.AfterFunc(ctx, func() { from.Close(); to.Close() })()
	losing := make(chan struct{}, 1)
	p.work.Go(func() {
		defer from.Close()
		buffer := make([]byte, 1<<20)
		for {
			n, err := to.Read(buffer)
			if err != nil {
				return
			}
			select {
			case <-losing:
				p.mu.Lock()
				then := p.then
				p.mu.Unlock()
				if then != nil {
					then()
				}
				return
			default:
			}
			if _, err := from.Write(buffer[:n]); err != nil {
				return
			}
		}
	})
	buffer := make([]byte, 1<<20)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		p.mu.Lock()
		if p.lose > 0 && strings.Contains(string(buffer[:n]), p.word) {
			p.lose--
			losing <- struct{}{}
		}
		p.mu.Unlock()
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}
