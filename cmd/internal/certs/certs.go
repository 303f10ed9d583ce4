// Package certs creates a cluster's certificates: a private CA, and one certificate per node for both peers and
// clients.
package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"time"
)

const (
	day = 24 * time.Hour
	// caLifetime is long, because every client needs a copy of the CA certificate.
	caLifetime = 3650 * day
	// nodeLifetime is 13 months, which allows yearly renewal. Browsers reject longer lifetimes.
	nodeLifetime = 395 * day
	// clockSkew backdates certificates for machines whose clocks are behind.
	clockSkew = time.Hour
	// A certificate is renewed in the last third of its lifetime.
	renewalDivisor = 3

	caName     = "ca"
	nodePrefix = "node." // plus the cluster name: the name that peers require
)

// Store is a directory of certificates (NAME.pem) and their private keys (NAME.key).
type Store struct {
	Dir string
	Now func() time.Time // nil = time.Now
}

// Node is the subject of a node certificate.
type Node struct {
	Name    string   // host name; also the base name of the files
	Cluster string   // cluster.name in the configuration
	Hosts   []string // additional host names and IP addresses
}

// Outcome reports what was done with a certificate.
type Outcome int

// A certificate that is not due for renewal is Kept.
const (
	Created Outcome = iota
	Renewed
	Kept
)

// Result describes a certificate.
type Result struct {
	Outcome           Outcome
	CertFile, KeyFile string
	Names             []string
	NotAfter          time.Time
}

// EnsureCA creates the CA, or renews its certificate when due. Renewal keeps the key, so node certificates stay valid.
func (f Store) EnsureCA() (Result, error) {
	found, err := f.read(caName)
	if err != nil {
		return Result{}, err
	}
	if found.cert != nil && !found.cert.IsCA {
		return Result{}, fmt.Errorf("%s is not a CA certificate: use another directory", found.certFile)
	}
	if found.cert != nil && !f.renewalDue(found.cert) {
		return found.result(Kept), nil
	}
	return f.issue(found, nil, &x509.Certificate{
		Subject:               pkix.Name{CommonName: "Hydrastore CA"},
		NotAfter:              f.now().Add(caLifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	})
}

// Issue creates a node certificate, or renews it if it is due or lacks a name. The CA must be in the directory.
func (f Store) Issue(n Node) (Result, error) {
	if err := n.validate(); err != nil {
		return Result{}, err
	}
	ca, err := f.read(caName)
	if err != nil {
		return Result{}, err
	}
	if ca.cert == nil {
		return Result{}, fmt.Errorf("no CA in directory %s: create one with hydrastore cert ca", f.Dir)
	}
	found, err := f.read(n.Name)
	if err != nil {
		return Result{}, err
	}
	names := append([]string{nodePrefix + n.Cluster, n.Name}, n.Hosts...)
	if found.cert != nil {
		if err := found.cert.CheckSignatureFrom(ca.cert); err != nil {
			return Result{}, fmt.Errorf("%s was not signed by the CA in this directory: move it away first", found.certFile)
		}
		if !f.renewalDue(found.cert) && covers(found.cert, names) {
			return found.result(Kept), nil
		}
		names = append(names, namesOf(found.cert)...) // a renewal keeps all names
	}
	notAfter := f.now().Add(nodeLifetime)
	if notAfter.After(ca.cert.NotAfter) {
		return Result{}, fmt.Errorf("the CA expires on %s: renew it first with hydrastore cert ca",
			ca.cert.NotAfter.Format(time.DateOnly))
	}
	return f.issue(found, ca, nodeTemplate(n.Name, notAfter, names))
}

// nodeTemplate describes a certificate that serves the API and the peers alike.
func nodeTemplate(name string, notAfter time.Time, names []string) *x509.Certificate {
	c := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		NotAfter:    notAfter,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	setNames(c, names)
	setNames(c, []string{"localhost", "127.0.0.1", "::1"}) // for commands on the node's own machine
	return c
}

func (n Node) validate() error {
	if !isHostName(n.Name) || canonical(n.Name) == caName {
		return fmt.Errorf("invalid node name %q: use its host name, such as node1.example", n.Name)
	}
	if !isHostName(n.Cluster) {
		return fmt.Errorf("invalid cluster name %q: a certificate allows only letters, digits, '-' and '.'", n.Cluster)
	}
	for _, host := range n.Hosts {
		if net.ParseIP(host) == nil && !isHostName(host) {
			return fmt.Errorf("%q is neither a host name nor an IP address; omit any port", host)
		}
	}
	return nil
}

// renewalDue reports whether a certificate is in the last third of its lifetime.
func (f Store) renewalDue(c *x509.Certificate) bool {
	return c.NotAfter.Sub(f.now()) < c.NotAfter.Sub(c.NotBefore)/renewalDivisor
}

func (f Store) now() time.Time {
	if f.Now == nil {
		return time.Now()
	}
	return f.Now()
}

func (f Store) path(name, extension string) string { return filepath.Join(f.Dir, name+extension) }

// covers reports whether a certificate has all these names.
func covers(c *x509.Certificate, names []string) bool {
	has := namesOf(c)
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(has, canonical(name)) })
}

func namesOf(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// setNames adds names to the certificate, without duplicates.
func setNames(c *x509.Certificate, names []string) {
	for _, name := range names {
		name = canonical(name)
		ip := net.ParseIP(name)
		switch {
		case slices.Contains(namesOf(c), name):
		case ip != nil:
			c.IPAddresses = append(c.IPAddresses, ip)
		default:
			c.DNSNames = append(c.DNSNames, name)
		}
	}
}
