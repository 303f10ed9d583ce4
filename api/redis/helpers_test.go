package redis_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// waitLimit bounds every wait.
const waitLimit = time.Minute

var operator = contract.Call{Operator: true}

// fixture is a server over the real service, with the application "shop".
type fixture struct {
	*faults
	t       testing.TB
	secret  session.Key
	server  *redis.Server
	address string
	log     *logBuffer
	metrics *prometheus.Registry
}

type logBuffer struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.all.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.all.String()
}

func start(t testing.TB, change ...func(*redis.Config)) *fixture {
	t.Helper()
	return startWith(t, session.Application{}, change...)
}

// startWith adds patterns for session keys with short ids.
func startWith(t testing.TB, a session.Application, change ...func(*redis.Config)) *fixture {
	t.Helper()
	h := fixture{t: t, faults: &faults{node: nodetest.New(t, nodetest.Options{})}}
	a.Name = "shop"
	a.SessionPatterns = append(a.SessionPatterns, "sess:{id}", "session:{id}", "scs:session:{id}", "PHPREDIS_SESSION:{id}")
	return h.withApplication(a).peer(change...)
}

func (h *fixture) withApplication(a session.Application) *fixture {
	created, err := h.node.CreateApplication(h.t.Context(), operator, a)
	if err != nil {
		h.t.Fatal(err)
	}
	other := *h
	other.secret = created.Key
	return &other
}

func (h *fixture) otherApplication() *fixture {
	return h.withApplication(session.Application{Name: "blog"})
}

func (h *fixture) deleteApplication() {
	if _, err := h.node.DeleteApplication(h.t.Context(), operator, "shop"); err != nil {
		h.t.Fatal(err)
	}
}

func (h *fixture) advance(d time.Duration) {
	if err := h.node.Log.Advance(d); err != nil {
		h.t.Fatal(err)
	}
}

func (h *fixture) incidents() []session.Incident {
	a, _, err := h.node.GetApplication(h.t.Context(), operator, "shop")
	if err != nil {
		h.t.Fatal(err)
	}
	return a.Usage.Incidents
}

func (h *fixture) awaitIncident(kind session.IncidentKind, detail string) {
	h.t.Helper()
	testutil.Eventually(h.t, "the incident "+detail, func() bool {
		return slices.ContainsFunc(h.incidents(), func(i session.Incident) bool {
			return i.Kind == kind && i.Detail == detail
		})
	})
}

// held returns the bytes that are charged to Config.MaxHeldBytes.
func (h *fixture) held() float64 {
	families, _ := h.metrics.Gather()
	for _, f := range families {
		if f.GetName() == "hydrastore_redis_buffer_bytes" {
			return f.Metric[0].Gauge.GetValue()
		}
	}
	return -1
}

// peer starts another server over the same state.
func (h *fixture) peer(change ...func(*redis.Config)) *fixture {
	peer := &fixture{
		faults: &faults{node: h.node}, t: h.t, secret: h.secret, log: &logBuffer{}, metrics: prometheus.NewRegistry(),
	}
	peer.serve(change...)
	return peer
}

func (h *fixture) serve(change ...func(*redis.Config)) {
	t := h.t
	t.Helper()
	config := redis.DefaultConfig()
	config.DrainDelay, config.Registerer, config.RequestTimeout = 0, h.metrics, waitLimit
	config.Logger = slog.New(slog.NewTextHandler(h.log, nil))
	for _, f := range change {
		f(&config)
	}
	var err error
	if h.server, err = redis.New(config, h.faults); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	h.address = l.Addr().String()
	served := make(chan error, 1)
	go func() { served <- h.server.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
		defer cancel()
		if err := h.server.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if err := <-served; err != nil {
			t.Error(err)
		}
		if held, log := h.held(), h.log.String(); held != 0 || strings.Contains(log, "panic") {
			t.Errorf("%v bytes are still charged; log:\n%s", held, log)
		}
	})
}

// wire is a client that sees every byte.
type wire struct {
	t testing.TB
	net.Conn
	replies *bufio.Reader
}

// dial connects without AUTH.
func (h *fixture) dial() *wire {
	h.t.Helper()
	c, err := net.Dial("tcp", h.address)
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(waitLimit))
	return &wire{h.t, c, bufio.NewReader(c)}
}

// open connects and authenticates.
func (h *fixture) open() *wire {
	h.t.Helper()
	w := h.dial()
	if got := w.do("AUTH", h.secret.Reveal()); got != "+OK" {
		h.t.Fatalf("AUTH: got %s", got)
	}
	return w
}

func encode(args ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b.String()
}

func (w *wire) send(text string) {
	w.t.Helper()
	_, _ = io.WriteString(w, text) // receive reports that the connection is closed
}

// do sends one command and returns its reply.
func (w *wire) do(args ...string) string {
	w.t.Helper()
	w.send(encode(args...))
	return w.receive()
}

// line sends a space-separated command and returns its reply.
func (w *wire) line(text string) string {
	w.t.Helper()
	return w.do(strings.Fields(text)...)
}

// play sends each line as a command, and compares the last reply. {in} and {out} stand for session values.
func (w *wire) play(want string, lines ...string) {
	w.t.Helper()
	values, got := strings.NewReplacer("{in}", loggedIn, "{out}", loggedOut), ""
	for _, line := range lines {
		got = w.line(values.Replace(line))
	}
	if !matches(got, values.Replace(want)) {
		w.t.Errorf("%.200s: got %.200s, want %.200s", strings.Join(lines, "; "), got, want)
	}
}

// await repeats a command until it has the wanted reply.
func (w *wire) await(want, line string) {
	w.t.Helper()
	testutil.Eventually(w.t, want+" from "+line, func() bool { return matches(w.line(line), want) })
}

func (w *wire) expect(replies ...string) {
	w.t.Helper()
	for _, want := range replies {
		if got := w.receive(); !matches(got, want) {
			w.t.Errorf("got %.200s, want %.200s", got, want)
		}
	}
}

// matches compares with "text", "prefix…" or "…part…".
func matches(got, want string) bool {
	want, prefix := strings.CutSuffix(want, "…")
	want, part := strings.CutPrefix(want, "…")
	return got == want || (prefix && strings.HasPrefix(got, want)) || (part && strings.Contains(got, want))
}

const closed = "(closed)"

// receive reads one reply: +OK, -ERR …, :1, "text", null, [a b], >[a b], {a b} or closed.
func (w *wire) receive() string {
	w.t.Helper()
	line, err := w.replies.ReadString('\n')
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "timeout"
	} else if err != nil {
		return closed
	}
	line = strings.TrimSuffix(line, "\r\n")
	var n int
	fmt.Sscanf(line[1:], "%d", &n)
	switch line[0] {
	case '+', '-', ':':
		return line
	case '_':
		return "null3"
	case '$', '=':
		if n < 0 {
			return "null"
		}
		text := make([]byte, n+2)
		if _, err := io.ReadFull(w.replies, text); err != nil {
			w.t.Fatal(err)
		}
		return `"` + string(text[:n]) + `"`
	case '*', '%', '>':
		if n < 0 {
			return "null array"
		}
		begin, end := "[", "]"
		switch line[0] {
		case '%':
			n, begin, end = 2*n, "{", "}"
		case '>':
			begin = ">["
		}
		parts := make([]string, n)
		for i := range parts {
			parts[i] = w.receive()
		}
		return begin + strings.Join(parts, " ") + end
	}
	w.t.Fatalf("reply begins with %q", line)
	return ""
}
