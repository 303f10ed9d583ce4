package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/certs"
)

const day = 24 * time.Hour

// fixture is a certificate directory with a CA and a fake clock.
type fixture struct {
	certs.Store
	t   *testing.T
	now time.Time
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t: t, now: time.Now()}
	f.Store = certs.Store{Dir: t.TempDir(), Now: func() time.Time { return f.now }}
	f.ca(certs.Created)
	return f
}

func (f *fixture) ca(want certs.IssuanceStatus) certs.IssuedCertificate {
	f.t.Helper()
	r, err := f.EnsureCA()
	if err != nil || r.Outcome != want {
		f.t.Fatalf("the CA: %+v, %v; want outcome %d", r, err, want)
	}
	return r
}

func (f *fixture) node(want certs.IssuanceStatus, hosts ...string) certs.IssuedCertificate {
	f.t.Helper()
	r, err := f.IssueNodeCertificate(certs.NodeSubject{Name: "node1.example", Cluster: "blue", Hosts: hosts})
	if err != nil || r.Outcome != want {
		f.t.Fatalf("the node: %+v, %v; want outcome %d", r, err, want)
	}
	return r
}

func (f *fixture) read(name string) string {
	f.t.Helper()
	text, err := os.ReadFile(filepath.Join(f.Dir, name))
	if err != nil {
		f.t.Fatal(err)
	}
	return string(text)
}

// verify checks the node's files as a client does.
func (f *fixture) verify(host string) error {
	f.t.Helper()
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(f.read("ca.pem"))) {
		f.t.Fatal("ca.pem holds no certificate")
	}
	pair, err := tls.X509KeyPair([]byte(f.read("node1.example.pem")), []byte(f.read("node1.example.key")))
	if err != nil {
		f.t.Fatal(err)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		_, err := pair.Leaf.Verify(x509.VerifyOptions{
			Roots: roots, DNSName: host, CurrentTime: f.now, KeyUsages: []x509.ExtKeyUsage{usage},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func TestIssue_ValidForEachName(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.node(certs.Created, "10.0.0.1", "Sessions.example")
	for _, host := range []string{
		"node.blue", "node1.example", "10.0.0.1", "sessions.example", "localhost", "127.0.0.1", "::1",
	} {
		if err := f.verify(host); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
	if f.verify("node.red") == nil || f.verify("10.0.0.2") == nil {
		t.Error("the certificate is valid for names that were not requested")
	}
}

func TestIssue_KeysArePrivate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.node(certs.Created)
	for _, name := range []string{"ca.key", "node1.example.key"} {
		if info, err := os.Stat(filepath.Join(f.Dir, name)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v; want mode 0600", name, info, err)
		}
	}
}

// Repeating the command does nothing for two thirds of the lifetime, then renews with the same key and names. Clients
// with the old CA certificate still accept the result.
func TestIssue_Renewal(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first := f.node(certs.Created, "10.0.0.1")
	ca, key := f.read("ca.pem"), f.read("node1.example.key")
	f.now = f.now.Add(200 * day)
	f.node(certs.Kept)
	f.now = f.now.Add(100 * day)
	second := f.node(certs.Renewed)
	if !second.NotAfter.After(first.NotAfter) || !slices.Contains(second.Names, "10.0.0.1") ||
		f.read("node1.example.key") != key {
		t.Errorf("got %+v after %+v, want a later end, the same names and the same key", second, first)
	}
	f.node(certs.Kept)
	f.node(certs.Renewed, "10.0.0.9") // a new name renews immediately
	f.ca(certs.Kept)

	f.now = f.now.Add(3000 * day)
	f.ca(certs.Renewed)
	if f.read("ca.pem") == ca {
		t.Error("the CA's certificate is the old one")
	}
	f.node(certs.Renewed)
	if err := os.WriteFile(filepath.Join(f.Dir, "ca.pem"), []byte(ca), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := f.verify("10.0.0.9"); err != nil {
		t.Errorf("a client with the CA's earlier certificate: %v", err)
	}
}

// No existing file is overwritten, whatever it contains.
func TestIssue_KeepsUnrelatedFiles(t *testing.T) {
	t.Parallel()
	other := newFixture(t)
	other.node(certs.Created)
	theirs, theirKey := other.read("node1.example.pem"), other.read("node1.example.key")
	for name, files := range map[string]map[string]string{
		"a certificate of another CA":   {"node1.example.pem": theirs, "node1.example.key": theirKey},
		"a certificate without its key": {"node1.example.pem": theirs},
		"no PEM at all":                 {"node1.example.pem": "notes\n"},
		"a key of another kind": {"node1.example.key": string(pem.EncodeToMemory(
			&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("strange")}))},
	} {
		f := newFixture(t)
		for file, text := range files {
			if err := os.WriteFile(filepath.Join(f.Dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		_, err := f.IssueNodeCertificate(certs.NodeSubject{Name: "node1.example", Cluster: "blue"})
		if err == nil || !strings.Contains(err.Error(), "node1.example.") {
			t.Errorf("%s: %v, want an error that names the file", name, err)
		}
		for file, text := range files {
			if f.read(file) != text {
				t.Errorf("%s: %s was changed", name, file)
			}
		}
	}
}

// An interrupted command leaves a key without a certificate.
func TestIssue_ResumesAfterInterrupt(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.node(certs.Created)
	key := f.read("node1.example.key")
	if err := os.Remove(filepath.Join(f.Dir, "node1.example.pem")); err != nil {
		t.Fatal(err)
	}
	f.node(certs.Created)
	if f.read("node1.example.key") != key {
		t.Error("the key was replaced")
	}
	if err := f.verify("node1.example"); err != nil {
		t.Error(err)
	}
}

func TestIssue_ValidatesNames(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, n := range []certs.NodeSubject{
		{Name: "", Cluster: "blue"},
		{Name: "../node1", Cluster: "blue"},
		{Name: "ca", Cluster: "blue"},
		{Name: "10.0.0.1", Cluster: "blue"},
		{Name: "node1", Cluster: "two words"},
		{Name: "node1", Cluster: "blue", Hosts: []string{"node1:8700"}},
		{Name: "node1", Cluster: "blue", Hosts: []string{"https://node1"}},
	} {
		if r, err := f.IssueNodeCertificate(n); err == nil {
			t.Errorf("%+v: got %+v, want an error", n, r)
		}
	}
	files, err := fs.Glob(os.DirFS(f.Dir), "*")
	if err != nil || len(files) != 2 {
		t.Errorf("directory has %v, %v; want only the CA", files, err)
	}
}

func TestIssue_RequiresCA(t *testing.T) {
	t.Parallel()
	_, err := certs.Store{Dir: t.TempDir()}.IssueNodeCertificate(certs.NodeSubject{Name: "node1", Cluster: "blue"})
	if err == nil || !strings.Contains(err.Error(), "hydrastore cert ca") {
		t.Errorf("got %v, want an error that names the command", err)
	}
}
