//go:build integration

package redis_test

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
	"github.com/hydrastore/hydrastore/session"
)

func startSentinelGroup(t *testing.T, o redistest.SentinelOptions) *redistest.SentinelGroup {
	t.Helper()
	requireRedis(t)
	g, err := redistest.StartSentinelGroup(t.Context(), filepath.Join(t.TempDir(), "guarded"), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Stop)
	return g
}

func sentinelConfig(g *redistest.SentinelGroup) redis.Config {
	return withFastHealthChecks(
		redis.Config{
			Sentinel:    redis.Sentinel{Master: redistest.MasterName, Addresses: g.Addresses()},
			Timeout:     5 * time.Second,
			DialTimeout: 5 * time.Second,
		},
	)
}

// When the master dies, the store continues on the promoted replica with all its data. All connections use verified
// TLS.
func TestSentinel_Failover(t *testing.T) {
	t.Parallel()
	g := startSentinelGroup(t, redistest.SentinelOptions{TLS: true})
	c := sentinelConfig(g)
	c.User, c.Password = redistest.User, redistest.Password
	c.TLS = trusting(t, g.Master)
	s := open(t, c)
	awaitReady(t, s)
	version := put(t, s, "ada", "one", "")
	replica := open(t, redis.Config{Address: g.Replicas[0].Address(), TLS: c.TLS})
	testutil.Eventually(t, "the replica has it", func() bool { return get(t, replica, "ada").Version == version })

	g.Master.Stop()
	testutil.Eventually(t, "the store goes on at the replica", func() bool {
		next, err := s.Put(t.Context(), "ada", []byte("two"), version)
		if err == nil {
			version = next
		}
		return err == nil
	})
	if r := get(t, replica, "ada"); string(r.Value) != "two" || r.Version != version {
		t.Errorf("at the former replica: %+v, want version %q", r, version)
	}
	awaitReady(t, s)
}

func trusting(t *testing.T, s *redistest.Server) *tls.Config {
	t.Helper()
	pem, err := os.ReadFile(s.CAFile())
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
}

// Sentinels and their master need a certificate from the configured CA, and neither is contacted in plaintext.
func TestSentinel_VerifiesCertificates(t *testing.T) {
	t.Parallel()
	right, other := startSentinelGroup(t, redistest.SentinelOptions{TLS: true}), startServer(t,
		redistest.Options{TLS: true})
	plain := startServer(t, redistest.Options{})
	for what, spoil := range map[string]func(*redis.Config){
		"Sentinels of another authority": func(c *redis.Config) { c.TLS = trusting(t, other) },
		"no authority":                   func(c *redis.Config) { c.TLS = &tls.Config{MinVersion: tls.VersionTLS12} },
		"no TLS":                         func(c *redis.Config) { c.TLS = nil },
		"a Sentinel in the clear": func(c *redis.Config) {
			c.Sentinel.Addresses,
				c.DialTimeout = []string{plain.Address()}, time.Second
		},
	} {
		c := sentinelConfig(right)
		c.TLS = trusting(t, right.Master)
		spoil(&c)
		s := open(t, c)
		_, _, err := s.Get(t.Context(), "ada")
		wantCode(t, what, err, session.CodeUnavailable)
		wantCode(t, what+", ready", s.Ready(), session.CodeUnavailable)
	}

	// Trusted Sentinels name a master whose certificate is from another CA.
	c := sentinelConfig(right)
	c.TLS = trusting(t, right.Master)
	awaitReady(t, open(t, c))
	if err := right.Monitor(t.Context(), other); err != nil {
		t.Fatal(err)
	}
	_, _, err := open(t, c).Get(t.Context(), "ada")
	wantCode(t, "at a master of another authority", err, session.CodeUnavailable)
}
