package redis_test

import (
	"crypto/tls"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestTLS_IsRequired(t *testing.T) {
	t.Parallel()
	certFile, keyFile, pool := testutil.LoopbackCert(t)
	h := start(t, func(c *redis.Config) { c.TLSCertFile, c.TLSKeyFile = certFile, keyFile })
	c := goredis.NewClient(&goredis.Options{
		Addr: h.address, Username: "shop", Password: h.secret.Reveal(), TLSConfig: &tls.Config{RootCAs: pool},
	})
	defer c.Close()
	if err := c.Set(t.Context(), "k", "v", 0).Err(); err != nil {
		t.Error(err)
	}
	if err := c.Do(t.Context(), "BLPOP", "q", "0.01").Err(); err != goredis.Nil { // interrupts a TLS read
		t.Errorf("BLPOP: got %v", err)
	}
	if got := h.dial().line("PING"); got[0] != '(' {
		t.Errorf("without TLS: got %s, want a closed connection", got)
	}
}

func TestConfig_IsValidated(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*redis.Config){
		"no connections":    func(c *redis.Config) { c.MaxConnections = 0 },
		"half of TLS":       func(c *redis.Config) { c.TLSCertFile = "x" },
		"no such files":     func(c *redis.Config) { c.TLSCertFile, c.TLSKeyFile = "x", "x" },
		"less held than 1":  func(c *redis.Config) { c.MaxHeldBytes = 1 << 20 },
		"no time to log in": func(c *redis.Config) { c.LoginTimeout = 0 },
	} {
		config := redis.DefaultConfig()
		change(&config)
		if _, err := redis.New(config, nil); err == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}
