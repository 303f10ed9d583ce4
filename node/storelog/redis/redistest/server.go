//go:build integration

// Package redistest runs real Redis servers on free ports for tests: standalone, as a cluster, or as a master with
// replicas and Sentinels.
package redistest

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

const (
	// User and Password are the only valid credentials of a Server with Options.WithUser.
	User     = "hydrastore"
	Password = "Lantern-6-basalt-oriole"

	waitTimeout     = 30 * time.Second // generous, for a busy machine
	maxPortAttempts = 5                // another process may take a free port first
)

// Options configures a Server. The zero value has no persistence and no authentication.
type Options struct {
	AppendOnly bool // fsync every write, so that it survives Stop and Resume
	TLS        bool // accept only TLS
	WithUser   bool // only User may connect, with the permissions that Hydrastore needs
	Waits      bool // User also has redis.WaitPermissions
	// Master is the server that this one replicates; nil = it is a master.
	Master *Server
	// Lines are further lines of redis.conf.
	Lines []string
	// Program is the path of redis-server; "" = the one from [Path].
	Program string
}

// Server is one redis-server. Its data directory survives Stop.
type Server struct {
	instance
	port   string
	output lockedBuffer // of the current process

	mu      sync.Mutex
	process *exec.Cmd
	exited  chan struct{}
}

// instance is the part of a Server that survives a restart.
type instance struct {
	dir     string
	certDir string // "" = no TLS
	mode    string // "" or "--sentinel"
	program string // "" = the one from Path
}

// Path finds redis-server. Its error says how to install it.
func Path() (string, error) {
	path, err := exec.LookPath("redis-server")
	if err != nil {
		return "", errors.New("redis-server is not installed, so this test cannot run: scripts/ci-deps installs it")
	}
	return path, nil
}

// StartReference runs the pinned Redis 8 that specifies the Redis port until the test ends, and returns its address.
func StartReference(t testing.TB) string {
	program := testutil.RequireProgram(t, testutil.ToolPath("redis", "bin", "redis-server"))
	s, err := Start(t.Context(), t.TempDir(), Options{Program: program})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s.Address()
}

// Start runs a server with its data in dir. Call Stop at the end.
func Start(ctx context.Context, dir string, o Options) (*Server, error) {
	lines := append([]string{"save \"\"", "appendonly no"}, o.Lines...)
	if o.AppendOnly {
		lines = append([]string{"save \"\"", "appendonly yes", "appendfsync always"}, o.Lines...)
	}
	if o.WithUser {
		// Grant exactly the documented permissions, so that the tests show they suffice. The default user keeps its own,
		// because Redis replays the transactions of its append-only file as that user.
		if !slices.Contains(o.Lines, "user default off") {
			lines = append(lines, "user default off ~* &* +@all")
		}
		permissions := redis.Permissions
		if o.Waits {
			permissions += " " + redis.WaitPermissions
		}
		lines = append(lines, userLine(permissions))
	}
	if o.Master != nil {
		lines = append(lines, "replicaof 127.0.0.1 "+o.Master.port)
	}
	certDir := ""
	if o.TLS {
		certDir = dir
		if o.Master != nil {
			certDir = o.Master.certDir
		} else if _, err := testutil.NewCA().Issue(dir, "127.0.0.1", time.Now().Add(24*time.Hour)); err != nil {
			return nil, err
		}
	}
	return start(
		ctx,
		instance{dir: dir, certDir: certDir, program: o.Program},
		func(port string) []string { return append(lines, listen(certDir, port)...) },
	)
}

// listen returns the listener settings. With a certDir, incoming and outgoing connections use TLS.
func listen(certDir, port string) []string {
	if certDir == "" {
		return []string{"port " + port, "repl-diskless-sync-delay 0"}
	}
	return []string{
		"port 0", "tls-port " + port, "tls-replication yes", "tls-auth-clients no", "repl-diskless-sync-delay 0",
		"tls-cert-file " + filepath.Join(certDir, "server.pem"), "tls-key-file " + filepath.Join(certDir, "server.key"),
		"tls-ca-cert-file " + filepath.Join(certDir, "ca.pem"),
	}
}

func userLine(permissions string) string {
	return "user " + User + " on >" + Password + " ~hydrastore:* resetchannels " + permissions
}

// start tries ports until one is free. lines returns the additional configuration.
func start(ctx context.Context, at instance, lines func(port string) []string) (*Server, error) {
	if err := os.MkdirAll(at.dir, 0o700); err != nil {
		return nil, err
	}
	var err error
	for range maxPortAttempts {
		s := &Server{instance: at}
		if s.port, err = reservePort(); err != nil {
			return nil, err
		}
		text := append([]string{"bind 127.0.0.1", "daemonize no", "dir " + at.dir, "loglevel notice"}, lines(s.port)...)
		if err := os.WriteFile(s.config(), []byte(strings.Join(text, "\n")+"\n"), 0o600); err != nil {
			return nil, err
		}
		if err = s.Resume(ctx); err == nil {
			return s, nil
		}
		s.Stop()
	}
	return nil, err
}

// Rewrite replaces a line of the configuration, for the next Resume.
func (s *Server) Rewrite(line, by string) error {
	text, err := os.ReadFile(s.config())
	if err != nil {
		return err
	}
	return os.WriteFile(s.config(), []byte(strings.Replace(string(text), line+"\n", by+"\n", 1)), 0o600)
}

// SetReplicaOf makes the server a replica of master from the next Resume on, whatever its current role.
func (s *Server) SetReplicaOf(master *Server) error {
	text, err := os.ReadFile(s.config())
	if err != nil {
		return err
	}
	lines := slices.DeleteFunc(
		strings.Split(string(text), "\n"),
		func(line string) bool { return strings.HasPrefix(line, "replicaof ") },
	)
	lines = append(lines, "replicaof 127.0.0.1 "+master.port, "")
	return os.WriteFile(s.config(), []byte(strings.Join(lines, "\n")), 0o600)
}

// Address returns the server's host:port.
func (s *Server) Address() string { return "127.0.0.1:" + s.port }

// Port returns the server's port.
func (s *Server) Port() string { return s.port }

// CAFile returns the path of the CA certificate (PEM) of a server with Options.TLS.
func (s *Server) CAFile() string { return filepath.Join(s.certDir, "ca.pem") }

// options returns client options that trust the server's CA.
func (s *Server) options() *goredis.Options {
	o := &goredis.Options{Addr: s.Address(), MaxRetries: -1, DialerRetries: 1}
	if s.certDir != "" {
		pem, err := os.ReadFile(s.CAFile())
		roots := x509.NewCertPool()
		if err == nil {
			roots.AppendCertsFromPEM(pem)
		}
		o.TLSConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return o
}

func (s *Server) config() string { return filepath.Join(s.dir, "redis.conf") }

// Resume restarts a stopped server with the same address and data.
func (s *Server) Resume(ctx context.Context) error {
	path, err := Path()
	if s.program != "" {
		path, err = s.program, nil
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	args := []string{s.config()}
	if s.mode != "" {
		args = append(args, s.mode)
	}
	s.process = exec.CommandContext(context.WithoutCancel(ctx), path, args...)
	s.output.reset()
	s.process.Stdout, s.process.Stderr = &s.output, &s.output
	s.process.SysProcAttr = testutil.KillWithParent()
	if err := s.process.Start(); err != nil {
		s.process = nil
		return fmt.Errorf("start redis-server: %w", err)
	}
	exited := make(chan struct{})
	s.exited = exited
	go func(p *exec.Cmd) { _ = p.Wait(); close(exited) }(s.process)
	return s.await(ctx, exited)
}

// await waits until the server accepts connections. It may still reply LOADING. It reads the server's log, because a
// connection could reach another program that has taken the port.
func (s *Server) await(ctx context.Context, exited chan struct{}) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	for {
		if listening.MatchString(s.output.String()) {
			return nil
		}
		select {
		case <-exited:
			return fmt.Errorf("redis-server exited: %s", s.output.String())
		case <-ctx.Done():
			return fmt.Errorf("wait for redis-server: %w", ctx.Err())
		case <-ticker.C:
		}
	}
}

// Stop kills the server and waits for it to exit.
func (s *Server) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.process == nil {
		return
	}
	_ = s.process.Process.Kill() // it may have exited already
	<-s.exited
	s.process = nil
}

func reservePort() (string, error) {
	address, err := testutil.ReserveAddressUntilExit()
	if err != nil {
		return "", err
	}
	_, port, err := net.SplitHostPort(address)
	return port, err
}

// listening matches the first line that a server or a Sentinel logs after it has opened its ports.
var listening = regexp.MustCompile(`Server initialized|Sentinel ID is`)

// lockedBuffer is a buffer that can be read while a process writes to it.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func (b *lockedBuffer) reset() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text.Reset()
}
