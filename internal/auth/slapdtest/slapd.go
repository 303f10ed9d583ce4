// Package slapdtest runs a real OpenLDAP server for tests, on free ports, with two organizational units of users.
package slapdtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// The directory's content.
const (
	BaseDN = "dc=example,dc=org"
	// UserPattern names the entries of ada and bob, who have the groups staff (both) and ops (ada). Their uid is their
	// name.
	UserPattern = "uid={user},ou=users," + BaseDN
	// AccountPattern names eve's entry, which has Active Directory's sAMAccountName and memberOf (group staff).
	AccountPattern = "cn={user},ou=accounts," + BaseDN
	// Password is appended to a user's name to form that user's password.
	Password = "-has-a-password"
	// SearchDN is an account that can read all entries.
	SearchDN = "cn=other,ou=accounts," + BaseDN
	// SearchPassword is its password.
	SearchPassword = "other" + Password

	rootDN       = "cn=root," + BaseDN
	rootPassword = "root-of-the-directory"
)

// Server is one slapd process. Its data survives Stop.
type Server struct {
	dir        string
	plain, tls string // host:port
	certs      testutil.CertFiles
	mu         sync.Mutex
	process    *exec.Cmd
	output     bytes.Buffer
	ended      chan struct{}
}

// Path returns the path of slapd, or an error that explains how to install it.
func Path() (string, error) {
	for _, name := range []string{"slapd", "/usr/sbin/slapd", "/usr/libexec/slapd"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("slapd is not installed, so this test cannot run: scripts/ci-deps installs it")
}

// Start creates an LDAP directory under the path dir and serves it. The caller must call Stop.
func Start(ctx context.Context, dir string) (*Server, error) {
	s := &Server{dir: dir}
	var err error
	if s.certs, err = testutil.NewCA().Issue(dir, "127.0.0.1", time.Now().Add(24*time.Hour)); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(dir, "data"), 0o700); err != nil {
		return nil, err
	}
	if err := os.WriteFile(s.path("slapd.conf"), []byte(s.configuration()), 0o600); err != nil {
		return nil, err
	}
	if err := s.populate(ctx); err != nil {
		return nil, err
	}
	const attempts = 5
	for range attempts { // another process may take a free port first
		if s.plain, s.tls, err = reserveAddresses(); err != nil {
			return nil, err
		}
		if err = s.Resume(ctx); err == nil {
			return s, nil
		}
	}
	return nil, err
}

// URL returns the server's ldap:// URL, which supports StartTLS.
func (s *Server) URL() string { return "ldap://" + s.plain }

// URLTLS returns the server's ldaps:// URL.
func (s *Server) URLTLS() string { return "ldaps://" + s.tls }

// CAFile returns the path of the PEM certificate of the CA that signed the server's certificate.
func (s *Server) CAFile() string { return s.certs.CA }

// Process returns the running process, or nil.
func (s *Server) Process() *os.Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.process == nil {
		return nil
	}
	return s.process.Process
}

// Resume serves the directory at the same addresses after a Stop.
func (s *Server) Resume(ctx context.Context) error {
	path, err := Path()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := os.Remove(s.path("slapd.pid")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		// left by the previous process
		return err
	}
	s.process = exec.CommandContext(
		context.WithoutCancel(ctx),
		path,
		"-f",
		s.path("slapd.conf"),
		"-h",
		s.URL()+" "+s.URLTLS(),
		"-d",
		"0",
	)
	s.process.Stderr = &s.output
	s.process.SysProcAttr = testutil.KillWithParent()
	if err := s.process.Start(); err != nil {
		return fmt.Errorf("start slapd: %w", err)
	}
	ended := make(chan struct{})
	s.ended = ended
	go func(p *exec.Cmd) { _ = p.Wait(); close(ended) }(s.process)
	return s.await(ctx, ended)
}

// await waits until slapd accepts connections. Another process could hold the address, so it also waits for the pid
// file, which slapd writes after binding all its addresses.
func (s *Server) await(ctx context.Context, ended chan struct{}) error {
	const timeout = 20 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	every := time.NewTicker(20 * time.Millisecond)
	defer every.Stop()
	for {
		if _, err := os.Stat(s.path("slapd.pid")); err == nil && accepts(ctx, s.plain) && accepts(ctx, s.tls) {
			return nil
		}
		select {
		case <-ended:
			return fmt.Errorf("slapd exited: %s", s.output.String())
		case <-ctx.Done():
			return fmt.Errorf("wait for slapd: %w", ctx.Err())
		case <-every.C:
		}
	}
}

func accepts(ctx context.Context, address string) bool {
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err == nil {
		c.Close()
	}
	return err == nil
}

// Stop kills slapd and waits for it to exit.
func (s *Server) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.process == nil {
		return
	}
	_ = s.process.Process.Kill() // it may have exited already
	<-s.ended
	s.process = nil
}

// AddToGroup adds user to the named group.
func (s *Server) AddToGroup(group, user string) error {
	return s.modify(group, func(r *ldap.ModifyRequest) { r.Add("memberUid", []string{user}) })
}

// RemoveFromGroup removes user from the named group.
func (s *Server) RemoveFromGroup(group, user string) error {
	return s.modify(group, func(r *ldap.ModifyRequest) { r.Delete("memberUid", []string{user}) })
}

// DeleteUser deletes the entry that UserPattern names.
func (s *Server) DeleteUser(user string) error {
	return s.asRoot(func(c *ldap.Conn) error { return c.Del(ldap.NewDelRequest("uid="+user+",ou=users,"+BaseDN, nil)) })
}

// AddReferral adds a referral beside the groups.
func (s *Server) AddReferral(urls []string) error {
	r := ldap.NewAddRequest("cn=elsewhere,ou=groups,"+BaseDN, nil)
	r.Attribute("objectClass", []string{"referral", "extensibleObject"})
	r.Attribute("ref", urls)
	return s.asRoot(func(c *ldap.Conn) error { return c.Add(r) })
}

func (s *Server) modify(group string, change func(*ldap.ModifyRequest)) error {
	r := ldap.NewModifyRequest("cn="+group+",ou=groups,"+BaseDN, nil)
	change(r)
	return s.asRoot(func(c *ldap.Conn) error { return c.Modify(r) })
}

func (s *Server) asRoot(f func(*ldap.Conn) error) error {
	c, err := ldap.DialURL(s.URL())
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Bind(rootDN, rootPassword); err != nil {
		return err
	}
	return f(c)
}

func (s *Server) path(name string) string { return filepath.Join(s.dir, name) }

// populate loads the directory's content with slapadd.
func (s *Server) populate(ctx context.Context) error {
	slapd, err := Path()
	if err != nil {
		return err
	}
	add := exec.CommandContext(ctx, filepath.Join(filepath.Dir(slapd), "slapadd"), "-f", s.path("slapd.conf"))
	add.Stdin = bytes.NewReader([]byte(content()))
	if text, err := add.CombinedOutput(); err != nil {
		return fmt.Errorf("populate the directory: %w\n%s", err, text)
	}
	return nil
}

func reserveAddresses() (plain, tls string, err error) {
	if plain, err = testutil.ReserveAddressUntilExit(); err != nil {
		return "", "", err
	}
	tls, err = testutil.ReserveAddressUntilExit()
	return plain, tls, err
}
