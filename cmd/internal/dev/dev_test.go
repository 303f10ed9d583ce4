package dev_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/cmd/internal/dev"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
)

func options(t *testing.T, out io.Writer) dev.Options {
	t.Helper()
	base, err := config.Load(config.Sources{})
	if err != nil {
		t.Fatal(err)
	}
	relaxTimeouts(&base)
	base.Hashing.Params = nodetest.CheapParams()
	return dev.Options{Base: base, Out: out, Version: "test", Logger: slog.New(slog.DiscardHandler), Once: true}
}

// relaxTimeouts allows for a busy machine and the race detector. These tests do not measure time.
func relaxTimeouts(c *config.Config) {
	c.Cluster.ElectionTimeout = time.Duration(testutil.Count(1, 2)) * time.Second
	c.RequestTimeout = 20 * time.Second
}

// shortDir returns a directory with a path short enough for Unix sockets.
func shortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "hs")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func TestRun_Once(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	o := options(t, &out)
	o.Base.Audit.File = filepath.Join(t.TempDir(), "audit.log")
	if err := dev.Run(t.Context(), o); err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	for _, node := range []string{"node1", "node2", "node3"} { // one file per node
		if text, err := os.ReadFile(o.Base.Audit.File + "." + node); err != nil ||
			!strings.Contains(string(text), `"event":"login"`) {
			t.Errorf("audit log of %s: %v; got %s", node, err, text)
		}
	}
	for _, want := range []string{"node3", "the leader is node", "user admin", "log in at node1", "check at node3",
		"rejected, as expected", "all checks passed"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got:\n%s\nwant in it: %s", out.String(), want)
		}
	}
	if strings.Contains(out.String(), "FAIL") || strings.Contains(out.String(), "hs_") {
		t.Errorf("a check failed, or a key was shown:\n%s", out.String())
	}
}

// With node-local sessions, the checks expect only one node to accept the key.
func TestRun_NodeLocalSessions(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "own.yaml")
	if err := os.WriteFile(file, []byte("storage: {shared_sessions: false}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	base, err := config.Load(config.Sources{File: file, Dev: true})
	if err != nil {
		t.Fatal(err)
	}
	relaxTimeouts(&base)
	var out strings.Builder
	o := options(t, &out)
	o.Base = base
	if err := dev.Run(t.Context(), o); err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	for _, want := range []string{
		"check at node1", "check at node2      401  unknown here: sessions are node-local", "check at node3      401",
		"all checks passed",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got:\n%s\nwant in it: %s", out.String(), want)
		}
	}
}

// Starts twice in one directory, the second time with another password, and stops as on Ctrl-C.
func TestRun_ReusesDataDir(t *testing.T) {
	t.Parallel()
	dir := shortDir(t)
	o := options(t, io.Discard)
	o.Data, o.AdminPassword = dir, "first-password"
	o.Base.Protocols.RedisListen = "127.0.0.1:8703" // each node gets its own port
	o.Base.Protocols.SentinelListen = "127.0.0.1:8704"
	if err := dev.Run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "node2")); err != nil {
		t.Fatalf("the data are gone: %v", err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	seen := &outputWatcher{until: "Ctrl-C", then: interrupt}
	o.Out, o.Once, o.AdminPassword = seen, false, "second-password"
	if err := dev.Run(ctx, o); err != nil {
		t.Fatalf("%v\n%s", err, seen.text())
	}
	if !strings.Contains(seen.text(), "REDIS_URL=redis://shop:hs_") {
		t.Errorf("got:\n%s\nwant the address of an application in it", seen.text())
	}
	auditLog := filepath.Join(dir, "node1", "audit.log")
	if text, err := os.ReadFile(auditLog); err != nil || !strings.Contains(string(text), `"cause":"logout"`) {
		t.Errorf("audit log of node1: %v; got %s", err, text)
	}
	for _, want := range []string{
		"curl -s", "as in HYDRASTORE_ADMIN_PASSWORD", dir + ", which stays", "stopping", "hydrastore audit --of-user demo " +
			auditLog, "the master hydrastore and 127.0.0.1:",
	} {
		if !strings.Contains(seen.text(), want) {
			t.Errorf("got:\n%s\nwant in it: %s", seen.text(), want)
		}
	}
	if strings.Contains(seen.text(), "second-password") {
		t.Error("a password from the environment is shown")
	}
}

// Once "ready" is printed, the demo user can log in on every node.
func TestRun_PrintsReadyLast(t *testing.T) {
	t.Parallel()
	nodes := regexp.MustCompile(`http://127\.0\.0\.1:[0-9]+`)
	var seen *outputWatcher
	checked := 0
	seen = &outputWatcher{until: "ready after", then: func() {
		for _, url := range nodes.FindAllString(seen.seen.String(), -1) {
			checked++
			resp, err := http.Post(
				url+"/v1/sessions",
				"application/json",
				strings.NewReader(`{"user":"demo","password":"demo-password"}`),
			)
			if err != nil {
				t.Error(err)
				continue
			}
			resp.Body.Close()
			if resp.StatusCode != http.StatusCreated {
				t.Errorf("log in at %s: got %d, want %d", url, resp.StatusCode, http.StatusCreated)
			}
		}
	}}
	if err := dev.Run(t.Context(), options(t, seen)); err != nil {
		t.Fatalf("%v\n%s", err, seen.text())
	}
	if checked != 3 {
		t.Errorf("checked %d nodes, want 3:\n%s", checked, seen.text())
	}
}

// outputWatcher is a writer that calls then once it has seen the text until.
type outputWatcher struct {
	mu    sync.Mutex
	seen  strings.Builder
	until string
	then  func()
}

func (w *outputWatcher) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen.Write(p)
	if strings.Contains(string(p), w.until) {
		w.then()
	}
	return len(p), nil
}

func (w *outputWatcher) text() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seen.String()
}

func TestRun_PortInUse(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	var out strings.Builder
	o := options(t, &out)
	o.PortBase = busy.Addr().(*net.TCPAddr).Port
	err = dev.Run(t.Context(), o)
	if err == nil {
		t.Fatal("got no error")
	}
	for _, want := range []string{"start node1: " + busy.Addr().String() + " is in use", "api.listen", "--port-base"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q in it", err, want)
		}
	}
}

// With free ports, every printed address is one that a node has bound.
func TestRun_PrintsBoundAddresses(t *testing.T) {
	t.Parallel()
	o := options(t, nil)
	o.Base.Protocols.RedisListen = "127.0.0.1:8703"
	o.Base.Protocols.SentinelListen = "127.0.0.1:8704"
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	accepting := map[string]bool{}
	seen := &outputWatcher{until: "Ctrl-C"}
	seen.then = func() {
		defer interrupt()
		for _, address := range regexp.MustCompile(`127\.0\.0\.1:[0-9]+`).FindAllString(seen.seen.String(), -1) {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Error(err)
				continue
			}
			conn.Close()
			accepting[address] = true
		}
	}
	o.Out, o.Once = seen, false
	if err := dev.Run(ctx, o); err != nil {
		t.Fatalf("%v\n%s", err, seen.text())
	}
	if len(accepting) != 10 {
		t.Errorf("got %d addresses, want 3 APIs, 3 peers, 3 Sentinels and a Redis port:\n%s", len(accepting), seen.text())
	}
}

func TestRun_InterruptedStart(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	seen := &outputWatcher{until: "Three nodes", then: interrupt}
	err := dev.Run(ctx, options(t, seen))
	if err == nil || !strings.Contains(err.Error(), "canceled") {
		t.Errorf("got %v, want that it was interrupted", err)
	}
}

func TestRun_InvalidDataDir(t *testing.T) {
	t.Parallel()
	o := options(t, io.Discard)
	o.Data = filepath.Join(os.DevNull, "x")
	if err := dev.Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), "--data") {
		t.Errorf("got %v, want the flag named", err)
	}
}
