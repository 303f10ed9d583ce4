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
	nodePrefix = "node." // nodePrefix + cluster name is the certificate name that peers require
)

// Store is a directory of certificates (NAME.pem) and their private keys (NAME.key).
type Store struct {
	Dir string
	Now func() time.Time // nil = time.Now
}

// NodeSubject is the subject of a node certificate.
type NodeSubject struct {
	Name    string   // host name; also the base name of the files
	Cluster string   // cluster.name in the configuration
	Hosts   []string // additional host names and IP addresses
}

// IssuanceStatus reports what was done with a certificate.
type IssuanceStatus int

// Outcomes of issuing a certificate. Kept means that it was not yet due for renewal.
const (
	Created IssuanceStatus = iota
	Renewed
	Kept
)

// IssuedCertificate describes a certificate.
type IssuedCertificate struct {
	Outcome           IssuanceStatus
	CertFile, KeyFile string
	Names             []string
	NotAfter          time.Time
}

// EnsureCA creates the CA, or renews its certificate when due. Renewal keeps the key, so node certificates stay valid.
func (s Store) EnsureCA() (IssuedCertificate, error) {
	found, err := s.readKeyPair(caName)
	if err != nil {
		return IssuedCertificate{}, err
	}
	if found.cert != nil && !found.cert.IsCA {
		return IssuedCertificate{}, fmt.Errorf("%s is not a CA certificate: use another directory", found.certFile)
	}
	if found.cert != nil && !s.isRenewalDue(found.cert) {
		return found.toIssuedCertificate(Kept), nil
	}
	return s.signCertificate(found, nil, &x509.Certificate{
		Subject:               pkix.Name{CommonName: "Hydrastore CA"},
		NotAfter:              s.now().Add(caLifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	})
}

// IssueNodeCertificate creates a node certificate, or renews it if it is due or lacks a name. The CA must be in the
// directory.
func (s Store) IssueNodeCertificate(n NodeSubject) (IssuedCertificate, error) {
	if err := n.validate(); err != nil {
		return IssuedCertificate{}, err
	}
	ca, err := s.readKeyPair(caName)
	if err != nil {
		return IssuedCertificate{}, err
	}
	if ca.cert == nil {
		return IssuedCertificate{}, fmt.Errorf("no CA in directory %s: create one with hydrastore cert ca", s.Dir)
	}
	found, err := s.readKeyPair(n.Name)
	if err != nil {
		return IssuedCertificate{}, err
	}
	names := append([]string{nodePrefix + n.Cluster, n.Name}, n.Hosts...)
	if found.cert != nil {
		if err := found.cert.CheckSignatureFrom(ca.cert); err != nil {
			return IssuedCertificate{}, fmt.Errorf("%s was not signed by the CA in this directory: move it away first",
				found.certFile)
		}
		if !s.isRenewalDue(found.cert) && hasAllSubjectAltNames(found.cert, names) {
			return found.toIssuedCertificate(Kept), nil
		}
		names = append(names, subjectAltNames(found.cert)...) // a renewal keeps all names
	}
	notAfter := s.now().Add(nodeLifetime)
	if notAfter.After(ca.cert.NotAfter) {
		return IssuedCertificate{}, fmt.Errorf("the CA expires on %s: renew it first with hydrastore cert ca",
			ca.cert.NotAfter.Format(time.DateOnly))
	}
	return s.signCertificate(found, ca, nodeCertificateTemplate(n.Name, notAfter, names))
}

// nodeCertificateTemplate returns the template of a node certificate, which is used for both the API and the peer port.
func nodeCertificateTemplate(name string, notAfter time.Time, names []string) *x509.Certificate {
	c := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		NotAfter:    notAfter,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	addSubjectAltNames(c, names)
	addSubjectAltNames(c, []string{"localhost", "127.0.0.1", "::1"}) // for commands on the node's own machine
	return c
}

func (n NodeSubject) validate() error {
	if !isHostName(n.Name) || canonicalHostName(n.Name) == caName {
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

// isRenewalDue reports whether a certificate is in the last third of its lifetime.
func (s Store) isRenewalDue(c *x509.Certificate) bool {
	return c.NotAfter.Sub(s.now()) < c.NotAfter.Sub(c.NotBefore)/renewalDivisor
}

func (s Store) now() time.Time {
	if s.Now == nil {
		return time.Now()
	}
	return s.Now()
}

func (s Store) path(name, extension string) string { return filepath.Join(s.Dir, name+extension) }

// hasAllSubjectAltNames reports whether a certificate has all these names.
func hasAllSubjectAltNames(c *x509.Certificate, names []string) bool {
	has := subjectAltNames(c)
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(has, canonicalHostName(name)) })
}

func subjectAltNames(c *x509.Certificate) []string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}

// addSubjectAltNames adds names to the certificate, without duplicates.
func addSubjectAltNames(c *x509.Certificate, names []string) {
	for _, name := range names {
		name = canonicalHostName(name)
		ip := net.ParseIP(name)
		switch {
		case slices.Contains(subjectAltNames(c), name):
		case ip != nil:
			c.IPAddresses = append(c.IPAddresses, ip)
		default:
			c.DNSNames = append(c.DNSNames, name)
		}
	}
}
