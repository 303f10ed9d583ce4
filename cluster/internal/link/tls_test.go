package link_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/hydrastore/hydrastore/cluster/internal/link"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// issue writes a node's files to dir: a certificate for san from issuer, and the CA that the node trusts.
func issue(t *testing.T, issuer *testutil.CA, dir, san string, trusted *testutil.CA) *link.TLSFiles {
	t.Helper()
	files, err := issuer.Issue(dir, san, time.Now().Add(time.Hour))
	if err := errors.Join(err, os.WriteFile(files.CA, trusted.PEM(), 0o600)); err != nil {
		t.Fatal(err)
	}
	return &link.TLSFiles{CA: files.CA, Cert: files.Cert, Key: files.Key}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	ca, other := testutil.NewCA(), testutil.NewCA()
	const name, san = "blue", "node.blue"
	secured := func(node string, files *link.TLSFiles) link.Config {
		return link.Config{Identity: as(node, "c1"), TLS: files, ClusterName: name}
	}
	good := func(node string) link.Config { return secured(node, issue(t, ca, t.TempDir(), san, ca)) }
	for _, tc := range []struct {
		name           string
		server, client link.Config
		ok             bool
	}{
		{"both good", good("b"), good("a"), true},
		{"server of another CA", secured("b", issue(t, other, t.TempDir(), san, ca)), good("a"), false},
		{"client of another CA", good("b"), secured("a", issue(t, other, t.TempDir(), san, ca)), false},
		{"server without certificates", link.Config{Identity: as("b", "c1")}, good("a"), false},
		{"client without certificates", good("b"), link.Config{Identity: as("a", "c1")}, false},
		{"server of another cluster name", link.Config{Identity: as("b", "c1"), ClusterName: "red",
			TLS: issue(t, ca, t.TempDir(), "node.red", ca)}, good("a"), false},
		{"client of another cluster name", good("b"), link.Config{Identity: as("a", "c1"), ClusterName: "red",
			TLS: issue(t, ca, t.TempDir(), "node.red", ca)}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			p := openPair(t, tc.server, tc.client)
			for _, purpose := range []link.ConnPurpose{link.PurposeRPC, link.PurposeRaft, link.PurposeBootstrap} {
				err := p.call(t, purpose)
				if (err == nil) != tc.ok {
					t.Errorf("%s: %v, want success %v", purpose, err, tc.ok)
				}
			}
		})
	}
}

func TestTLS_VerifiesDialersChainFromItsEnd(t *testing.T) {
	t.Parallel()
	root, foreignRoot := testutil.NewCA(), testutil.NewCA()
	upper := root.NewIntermediate("upper")
	lower, foreign := upper.NewIntermediate("lower"), foreignRoot.NewIntermediate("lower")
	for _, tc := range []struct {
		name   string
		issuer *testutil.CA
		chain  []*testutil.CA // follows the node's certificate
		ok     bool
	}{
		{"two intermediates", lower, []*testutil.CA{lower, upper}, true},
		{"with the root and an unrelated one", lower, []*testutil.CA{lower, upper, root, foreignRoot}, true},
		{"too long", lower, []*testutil.CA{lower, upper, root, root, root}, false},
		{"issuer before its subject", lower, []*testutil.CA{upper, lower}, false},
		{"an intermediate is missing", lower, []*testutil.CA{lower}, false},
		{"another root", foreign, []*testutil.CA{foreign, foreignRoot}, false},
		{"another issuer before a valid chain", foreign, []*testutil.CA{foreign, lower, upper}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			files := issue(t, tc.issuer, t.TempDir(), "node.blue", root)
			chain, err := os.ReadFile(files.Cert)
			for _, ca := range tc.chain {
				chain = append(chain, ca.PEM()...)
			}
			if err := errors.Join(err, os.WriteFile(files.Cert, chain, 0o600)); err != nil {
				t.Fatal(err)
			}
			p := openPair(t,
				link.Config{Identity: as("b", "c1"), ClusterName: "blue", TLS: issue(t, root, t.TempDir(), "node.blue", root)},
				link.Config{Identity: as("a", "c1"), ClusterName: "blue", TLS: files})
			if err := p.call(t, link.PurposeRPC); (err == nil) != tc.ok || (err != nil && !errors.Is(err, link.ErrRejected)) {
				t.Errorf("got %v, want success: %v", err, tc.ok)
			}
		})
	}
}

// Each side checks the SAN itself and does not rely on the other's server name.
func TestTLS_WrongSANReportedOnBothSides(t *testing.T) {
	t.Parallel()
	ca := testutil.NewCA()
	server := link.Config{Identity: as("b", "c1"), ClusterName: "blue", TLS: issue(t, ca, t.TempDir(), "node.blue", ca)}
	client := link.Config{Identity: as("a", "c1"), ClusterName: "red", TLS: issue(t, ca, t.TempDir(), "node.red", ca)}
	p := openPair(t, server, client)
	err := p.call(t, link.PurposeRPC)
	if !errors.Is(err, link.ErrRejected) || !strings.Contains(err.Error(), "node.red") {
		t.Errorf("error = %v, want a rejection that names the expected SAN", err)
	}
	testutil.Eventually(t, "both sides log", func() bool {
		return strings.Contains(p.serverLog.String(), "node.blue") && strings.Contains(p.clientLog.String(), "node.red")
	})
}

// Only one node has certificates. Both report it, whichever dials.
func TestTLS_CertificatesOnOneSide(t *testing.T) {
	t.Parallel()
	ca := testutil.NewCA()
	certified := func(node string) link.Config {
		return link.Config{
			Identity:    as(node, "c1"),
			ClusterName: "blue",
			TLS:         issue(t, ca, t.TempDir(), "node.blue", ca),
			GossipKey:   keyA,
		}
	}
	keyed := func(node string) link.Config { return link.Config{Identity: as(node, "c1"), GossipKey: keyA} }
	for name, sides := range map[string]struct{ server, client link.Config }{
		"server": {certified("b"), keyed("a")},
		"client": {keyed("b"), certified("a")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := openPair(t, sides.server, sides.client)
			const want = "set peer.tls on all nodes of a cluster, or on none"
			for _, purpose := range []link.ConnPurpose{link.PurposeRPC, link.PurposeRaft, link.PurposeBootstrap} {
				if err := p.call(t, purpose); !errors.Is(err, link.ErrRejected) || !strings.Contains(err.Error(), want) {
					t.Errorf("%s: error = %v, want a rejection containing %q", purpose, err, want)
				}
			}
			testutil.Eventually(t, "both sides log it", func() bool {
				return strings.Contains(p.serverLog.String(), want) && strings.Contains(p.clientLog.String(), want)
			})
		})
	}
}

func TestTLS_RejectsWrongClientSAN(t *testing.T) {
	t.Parallel()
	ca := testutil.NewCA()
	dir := t.TempDir()
	client := link.Config{Identity: as("a", "c1"), ClusterName: "blue", TLS: issue(t, ca, dir, "node.blue", ca)}
	server := link.Config{Identity: as("b", "c1"), ClusterName: "blue", TLS: issue(t, ca, t.TempDir(), "node.blue", ca)}
	p := openPair(t, server, client)
	intruder := issue(t, ca, t.TempDir(), "web.blue", ca)
	conn := dialTLS(t, p.server.Addr(), intruder, "node.blue")
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("a certificate that does not name node.blue was let in")
	}
	testutil.Eventually(t, "the server logs the reason",
		func() bool { return strings.Contains(p.serverLog.String(), "node.blue") })
}

func TestTLS_RequiresLocalSAN(t *testing.T) {
	t.Parallel()
	ca := testutil.NewCA()
	_, err := link.Open(
		link.Config{
			Listen:      "127.0.0.1:0",
			Identity:    as("a", "c1"),
			ClusterName: "blue",
			TLS:         issue(t, ca, t.TempDir(), "node.red", ca),
		},
	)
	if err == nil || !strings.Contains(err.Error(), "node.blue") {
		t.Errorf("error = %v, want one that names node.blue", err)
	}
}

func TestTLS_ReloadsCertificates(t *testing.T) {
	t.Parallel()
	oldCA, newCA := testutil.NewCA(), testutil.NewCA()
	serverDir, clientDir := t.TempDir(), t.TempDir()
	p := openPair(t,
		link.Config{Identity: as("b", "c1"), ClusterName: "blue", TLS: issue(t, oldCA, serverDir, "node.blue", oldCA)},
		link.Config{Identity: as("a", "c1"), ClusterName: "blue", TLS: issue(t, oldCA, clientDir, "node.blue", oldCA)})
	dial := func() error {
		conn, err := p.client.RaftStreamLayer().Dial(raft.ServerAddress(p.server.Addr()), waitLimit)
		if err == nil {
			err = conn.Close()
		}
		return err
	}
	if err := dial(); err != nil {
		t.Fatal(err)
	}
	renew := func(dir string) {
		issue(t, newCA, dir, "node.blue", newCA)
		stamp := time.Now().Add(time.Minute) // a coarse file clock must not hide the change
		for _, f := range []string{"ca.pem", "server.pem", "server.key"} {
			if err := os.Chtimes(filepath.Join(dir, f), stamp, stamp); err != nil {
				t.Fatal(err)
			}
		}
	}
	renew(serverDir)
	if err := dial(); !errors.Is(err, link.ErrRejected) {
		t.Errorf("old certificate at a server of the new CA: %v, want ErrRejected", err)
	}
	renew(clientDir)
	if err := dial(); err != nil {
		t.Errorf("both renewed: %v", err)
	}
	if err := os.WriteFile(filepath.Join(serverDir, "server.pem"), []byte("half writ"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := dial(); err != nil {
		t.Errorf("an unusable file must not cut the node off: %v", err)
	}
	if !strings.Contains(p.serverLog.String(), "stays in use") {
		t.Error("the unusable file was not logged")
	}
}

// dialTLS connects with the certificate in files, regardless of its SAN.
func dialTLS(t *testing.T, addr string, files *link.TLSFiles, serverName string) *tls.Conn {
	t.Helper()
	cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := os.ReadFile(files.CA)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	conn, err := tls.Dial(
		"tcp",
		addr,
		&tls.Config{RootCAs: pool, ServerName: serverName, Certificates: []tls.Certificate{cert}},
	)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}
