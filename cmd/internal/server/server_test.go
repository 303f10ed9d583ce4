package server_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/cmd/internal/server"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

const adminPassword = "correct-horse"

// settings returns the configuration of a single-node cluster on free ports.
func settings(t *testing.T) config.Config {
	t.Helper()
	return settingsIn(t, newDataDir(t), nil)
}

// newDataDir returns a new data directory.
func newDataDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "hs") // socket paths must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// withCheapHashing lowers the costs of password hashes and of the key that seals attributes.
func withCheapHashing(c config.Config) config.Config {
	c.Hashing.Params, c.Sealing.Params = nodetest.CheapParams(), nodetest.CheapParams()
	return c
}

func settingsIn(t *testing.T, dir string, more map[string]string) config.Config {
	t.Helper()
	flags := map[string]string{
		"node.data_dir": dir, "node.name": "alone", "api.listen": "127.0.0.1:0", "peer.listen": "127.0.0.1:0",
		"gossip.listen":   "127.0.0.1:0",
		"api.drain_delay": "100ms", "limits.request_timeout": "60s",
	}
	maps.Copy(flags, more)
	c, err := config.Load(config.Sources{Flags: flags})
	if err != nil {
		t.Fatal(err)
	}
	c.Cluster.GossipKeys = [][]byte{[]byte("the key of tests")} // for tests that start a second node
	return withCheapHashing(c)
}

// fatal fails the test on a fatal node error.
func fatal(t *testing.T) func(error) {
	return func(err error) { t.Errorf("the node cannot go on: %v", err) }
}

// logBuffer captures log output for a test.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *logBuffer) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *logBuffer) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

func do(t *testing.T, method, url, body string) (int, map[string]any) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	var reply map[string]any
	if strings.Contains(response.Header.Get("Content-Type"), "json") {
		if err := json.Unmarshal(text, &reply); err != nil {
			t.Fatalf("%s %s: %v in %s", method, url, err, text)
		}
	} else {
		reply = map[string]any{"text": string(text)}
	}
	return response.StatusCode, reply
}

func TestServer_ServesAndStops(t *testing.T) {
	t.Parallel()
	var log logBuffer
	c := settings(t)
	c.Log.Requests = true
	s, err := server.Start(
		t.Context(),
		server.Options{
			Config:        c,
			AdminPassword: adminPassword,
			Version:       "v1",
			Logger:        newLogger(&log, c.Log),
			Fatal:         fatal(t),
		},
	)
	if err != nil {
		t.Fatal(err)
	}
	base := "http://" + s.Address()
	testutil.Eventually(t, "ready", func() bool { return s.Ready() == nil })
	testutil.Eventually(t, "the initial admin's login", func() bool {
		status, _ := do(t, "POST", base+"/v1/sessions", `{"user":"admin","password":"`+adminPassword+`"}`)
		return status == http.StatusCreated
	})
	if _, reply := do(t, "GET", base+"/metrics", ""); !strings.Contains(reply["text"].(string), "go_goroutines") ||
		!strings.Contains(reply["text"].(string), "hydrastore_") {
		t.Error("/metrics lacks the process's or the node's figures")
	}
	socket, err := os.Stat(filepath.Join(c.Cluster.Dir, "operator.sock"))
	if err != nil || socket.Mode().Perm() != 0o600 {
		t.Errorf("the operator socket: got %v, %v; want mode 0600", socket.Mode(), err)
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Errorf("shutdown: %v", err)
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Errorf("shutdown again: %v", err)
	}
	if conn, err := net.Dial("tcp", s.Address()); err == nil {
		conn.Close()
		t.Error("the API still listens")
	}
	for _, want := range []string{`"name":"alone"`, `"route":"/v1/sessions"`, `"request_id":`, `"term":`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %s", want)
		}
	}
	if strings.Contains(log.String(), adminPassword) {
		t.Error("the password is in the log")
	}
}

// /readyz fails while requests are still served.
func TestShutdown_DrainsFirst(t *testing.T) {
	t.Parallel()
	c := settings(t)
	c.API.DrainDelay = time.Hour // until the test has checked
	s, err := server.Start(t.Context(), server.Options{Config: c, Logger: slog.New(slog.DiscardHandler), Fatal: fatal(t)})
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "ready", func() bool { return s.Ready() == nil })
	ctx, goOn := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- s.Shutdown(ctx) }()
	base := "http://" + s.Address()
	testutil.Eventually(t, "readyz 503", func() bool {
		status, _ := do(t, "GET", base+"/readyz", "")
		return status == http.StatusServiceUnavailable
	})
	if status, _ := do(t, "GET", base+"/livez", ""); status != http.StatusOK {
		t.Errorf("while draining, livez: got %d, want 200", status)
	}
	if status, reply := do(t, "GET", base+"/v1/session", ""); status != http.StatusUnauthorized {
		t.Errorf("while draining, a check: got %d %v, want it served", status, reply)
	}
	goOn()
	if err := <-stopped; err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("shutdown: %v", err)
	}
}

func TestShutdown_StalledClientLeavesTimeForNode(t *testing.T) {
	t.Parallel()
	c := settings(t)
	c.API.DrainDelay = 0
	s, err := server.Start(t.Context(), server.Options{Config: c, Logger: slog.New(slog.DiscardHandler), Fatal: fatal(t)})
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "ready", func() bool { return s.Ready() == nil })
	conn, err := net.Dial("tcp", s.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	const header = "POST /v1/sessions HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n" +
		"Content-Length: 100\r\nExpect: 100-continue\r\n\r\n"
	if _, err := io.WriteString(conn, header); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil { // the server now waits for the body
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Errorf("shutdown: %v", err)
	}
}

func TestRun_StopsOnCancel(t *testing.T) {
	t.Parallel()
	var log logBuffer
	c := settings(t)
	c.API.DrainDelay = 0
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- server.Run(ctx, server.Options{Config: c, Logger: newLogger(&log, c.Log)})
	}()
	testutil.Eventually(t, "started", func() bool { return strings.Contains(log.String(), "node started") })
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("got %v, want an end in good order", err)
	}
	if !strings.Contains(log.String(), `"msg":"stopped"`) {
		t.Error("the fatal error was not logged")
	}
}

// The test takes the gossip port after Start has probed it, so the node fails later.
func TestRun_StopsOnFatalError(t *testing.T) {
	t.Parallel()
	var log logBuffer
	c := settings(t)
	c.Cluster.BootstrapExpect = 2 // so that gossip waits for a second node
	first, second := c, settings(t)
	second.Cluster.BootstrapExpect = 2
	free := reserveAddresses(t, 3)
	first.Cluster.PeerListen, first.Cluster.PeerAdvertise = free[0], free[0]
	second.Cluster.PeerListen, second.Cluster.PeerAdvertise = free[1], free[1]
	first.Cluster.GossipListen, first.Cluster.GossipAdvertise = free[2], free[2]
	first.Cluster.Join, second.Cluster.Join = free[:2], free[:2]
	reported := make(chan error, 1)
	ended := make(chan error, 1)
	go func() {
		ended <- server.Run(t.Context(), server.Options{Config: first, Logger: newLogger(&log, c.Log),
			Fatal: func(err error) { reported <- err }})
	}()
	testutil.Eventually(t, "started", func() bool { return strings.Contains(log.String(), "node started") })
	taken, err := net.Listen("tcp", free[2])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { taken.Close() })
	s, err := server.Start(
		t.Context(),
		server.Options{Config: second, Logger: slog.New(slog.DiscardHandler), Fatal: fatal(t)},
	)
	if err != nil {
		t.Fatal(err)
	}
	err = <-ended
	if cause := <-reported; !errors.Is(err, cause) || !strings.Contains(err.Error(), "fatal node error") ||
		!strings.Contains(err.Error(), free[2]) {
		t.Errorf("got %v, Fatal got %v; want a fatal error with its cause", err, cause)
	}
	if !strings.Contains(log.String(), "data is safe on disk") {
		t.Error("the fatal error was not logged")
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Logf("the other node, alone: %v", err)
	}
}

func reserveAddresses(t *testing.T, n int) []string {
	t.Helper()
	var all []string
	for range n {
		all = append(all, testutil.ReserveAddress(t))
	}
	return all
}

func TestStart_Errors(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { busy.Close() })
	address := busy.Addr().String()
	cases := map[string]struct {
		change func(*config.Config)
		want   []string
	}{
		"busy API port": {
			func(c *config.Config) { c.API.Listen = address },
			[]string{address + " is in use", "api.listen"},
		},
		"busy peer port": {
			func(c *config.Config) { c.Cluster.PeerListen, c.Cluster.PeerAdvertise = address, address },
			[]string{address + " is in use", "peer.listen"},
		},
		"busy gossip port": {
			func(c *config.Config) { c.Cluster.GossipListen, c.Cluster.GossipAdvertise = address, address },
			[]string{address + " is in use", "gossip.listen"},
		},
		"not our address": {
			func(c *config.Config) { c.API.Listen = "192.0.2.1:8700" },
			[]string{"192.0.2.1:8700 is not an address of this machine", "api.listen"},
		},
		"audit directory missing": {
			func(c *config.Config) { c.Audit.File = filepath.Join(c.Cluster.Dir, "no", "audit.log") },
			[]string{"audit.file", "no such file"},
		},
		"invalid data directory": {
			func(c *config.Config) { c.Cluster.Dir = filepath.Join(os.DevNull, "x") },
			[]string{os.DevNull, "change node.data_dir"},
		},
		"socket path is a file": {func(c *config.Config) { c.Socket = os.DevNull }, []string{"api.socket"}},
	}
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := settings(t)
			test.change(&c)
			s, err := server.Start(
				t.Context(),
				server.Options{Config: c, Logger: slog.New(slog.DiscardHandler), Fatal: fatal(t)},
			)
			if err == nil {
				t.Fatal("got no error", s.Shutdown(t.Context()))
			}
			for _, want := range test.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %q in it", err, want)
				}
			}
			// Nothing is left open, so the same directory can be reused immediately.
			again := settings(t)
			again.Cluster.Dir = c.Cluster.Dir
			if name == "invalid data directory" {
				return
			}
			s, err = server.Start(
				t.Context(),
				server.Options{Config: again, Logger: slog.New(slog.DiscardHandler), Fatal: fatal(t)},
			)
			if err != nil {
				t.Fatalf("the second start: %v", err)
			}
			if err := s.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// 64 KiB values need a larger body limit than 4 KiB values.
func TestAPI_AcceptsLargeAttributes(t *testing.T) {
	t.Parallel()
	c := settingsIn(t, newDataDir(t), map[string]string{
		"limits.attribute_value": "64KiB", "limits.total_attributes": "128KiB",
	})
	s, err := server.Start(
		t.Context(),
		server.Options{Config: c, AdminPassword: adminPassword, Logger: slog.New(slog.DiscardHandler), Fatal: fatal(t)},
	)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Shutdown(context.Background())
	admin, err := client.New(client.Config{Addresses: []string{"http://" + s.Address()}})
	if err != nil {
		t.Fatal(err)
	}
	var issued session.IssuedSession
	testutil.Eventually(t, "the initial admin's login", func() bool {
		issued, err = admin.Login(t.Context(), session.Login{User: "admin", Password: adminPassword})
		return err == nil
	})
	token := json.RawMessage(`"` + strings.Repeat("\\u00e9", 32<<10-1) + `"`) // six bytes of JSON encode two
	checked, err := admin.PatchAttributes(t.Context(), session.AttributePatch{"id_token": token}, client.As(issued.Key))
	if err != nil || len(checked.Attributes["id_token"]) != 64<<10 {
		t.Errorf("%d bytes came back, %v; want 64 KiB", len(checked.Attributes["id_token"]), err)
	}
}

// newLogger returns a logger without a queue, so that a test can read a line as soon as it is logged.
func newLogger(w io.Writer, c config.Log) *slog.Logger { return slog.New(server.NewLogHandler(w, c)) }
