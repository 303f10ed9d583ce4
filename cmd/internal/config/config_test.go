package config_test

import (
	"encoding/base64"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func hostname() (string, error) { return "box7.example.net", nil }

// load loads the settings, with a file that contains yaml unless that is empty.
func load(t *testing.T, yaml string, environ []string, flags map[string]string) (config.Config, error) {
	t.Helper()
	in := config.Sources{Environ: environ, Flags: flags, Hostname: hostname}
	if yaml != "" {
		in.File = filepath.Join(t.TempDir(), "hydrastore.yaml")
		if err := os.WriteFile(in.File, []byte(yaml), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return config.Load(in)
}

func TestLoad_Defaults(t *testing.T) {
	t.Parallel()
	c, err := load(t, "", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	checks := []struct {
		what      string
		got, want any
	}{
		{"node.name is the host's first label", c.Cluster.Name, "box7"},
		{"node.data_dir", c.Cluster.Dir, "data"},
		{"node.log_store", c.Cluster.LogStore, "boltdb"},
		{"api.listen", c.API.Listen, "127.0.0.1:8700"},
		{"api.advertise", c.Cluster.APIAddress, "127.0.0.1:8700"},
		{"api.socket", c.Socket, filepath.Join("data", "operator.sock")},
		{"api.drain_delay", c.API.DrainDelay, 2 * time.Second},
		{"api.cookie.device_max_age", c.DeviceCookie, 5 * time.Minute},
		{"api.max_connections", c.API.MaxConnections, 16384},
		{"api.cookie.name", c.API.CookieName, ""},
		{"peer.advertise", c.Cluster.PeerAdvertise, "127.0.0.1:8701"},
		{"gossip.advertise", c.Cluster.GossipAdvertise, "127.0.0.1:8702"},
		{"cluster.name", c.Cluster.ClusterName, "hydrastore"},
		{"cluster.bootstrap_expect", c.Cluster.BootstrapExpect, 1},
		{"cluster.leave_on_shutdown", c.Cluster.LeaveOnShutdown, false},
		{"cluster.dead_after", c.Cluster.DeadAfter, 72 * time.Hour},
		{"cluster.heartbeat_timeout", c.Cluster.ElectionTimeout, 500 * time.Millisecond},
		{"limits.request_timeout", c.RequestTimeout, 5 * time.Second},
		{"limits.max_stale", c.MaxStale, 5 * time.Second},
		{"limits.attribute_value", c.Attributes.Bytes, 4 << 10},
		{"limits.total_attributes", c.Attributes.TotalBytes, 16 << 10},
		{"throttle.window", c.Throttle.Window, 5 * time.Minute},
		{"throttle.per_user", c.Throttle.PerUser, 10},
		{"throttle.per_address", c.Throttle.PerAddress, 100},
		{"throttle.per_account", c.Throttle.PerAccount, 100},
		{"throttle.per_node", c.Throttle.PerNode, 256},
		{"log.level", c.Log.Level, slog.LevelInfo},
		{"log.format", c.Log.Format, "json"},
		{"audit.file", c.Audit.File, ""},
		{"audit.nodes", c.Audit.Nodes, "all"},
		{"audit.max_size", c.Audit.MaxBytes, int64(0)},
		{"events.memory", c.Limits.EventBytes, 16 << 20},
		{"number of policies", len(c.Policies), 1},
		{"the policy default", c.Policies[0], contract.DefaultPolicy()},
	}
	for _, check := range checks {
		if check.got != check.want {
			t.Errorf("%s: got %v, want %v", check.what, check.got, check.want)
		}
	}
}

func TestLoad_FullFile(t *testing.T) {
	t.Parallel()
	key := base64.StdEncoding.EncodeToString(make([]byte, 32))
	c, err := load(t, `
node: {name: n1, data_dir: /var/lib/hydrastore, log_store: wal}
api:
  listen: :8700
  trusted_proxies: [10.0.0.9, 10.1.2.3/8]
  drain_delay: 10s
  cookie: {name: __Host-session}
peer: {listen: "0.0.0.0:8701", advertise: "n1.example:8701"}
gossip:
  listen: "[::]:8702"
  keys: [`+key+`]
cluster: {name: prod, join: [n2.example:8701, n3.example:8701], bootstrap_expect: 3}
log: {level: warn, format: text}
storage: {type: raft, shared_sessions: true}
encryption: {passphrase: a good safe password, previous_passphrases: [an earlier password], seal_credentials: false}
policies:
  web: {idle_timeout_s: 900, absolute_lifetime_s: 28800, touch_window_s: 0, attributes: local, attributes_write: bearer, inactivity_timeout_s: 600, no_tickle: true, bind_address: strict, allow_permanent: true, allow_longer_idle: true, rotate_grace_s: 2.5, key_format: hex64, device_bound: offer,
        max_sessions_per_user: 5, max_sessions_per_address: 50, max_sessions: 1024, on_limit: evict_idle, single_session: true, count_permanent: true}
  short: {idle_timeout_s: 1.5, touch_window_s: -1, bind_address: off, device_bound: off}
`, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.Cluster.APIAddress != "n1.example:8700" || c.Cluster.GossipAdvertise != "n1.example:8702" {
		t.Errorf("advertised: API %q, gossip %q; want the host of peer.advertise", c.Cluster.APIAddress,
			c.Cluster.GossipAdvertise)
	}
	if got, want := c.API.TrustedProxies, []netip.Prefix{netip.MustParsePrefix("10.0.0.9/32"),
		netip.MustParsePrefix("10.0.0.0/8")}; len(
		got,
	) != 2 ||
		got[0] != want[0] ||
		got[1] != want[1] {
		t.Errorf("trusted proxies: got %v, want %v", got, want)
	}
	if len(c.Cluster.GossipKeys) != 1 || len(c.Cluster.GossipKeys[0]) != 32 {
		t.Errorf("gossip keys: got %d, want one of 32 bytes", len(c.Cluster.GossipKeys))
	}
	if s := c.Sealing; s.Password != "a good safe password" || len(s.Previous) != 1 ||
		s.Previous[0] != "an earlier password" ||
		!s.PlainCredentials {
		t.Errorf("sealing: got %+v", s)
	}
	if c.Log.Level != slog.LevelWarn || c.Cluster.BootstrapExpect != 3 || c.API.CookieName != "__Host-session" {
		t.Errorf("got level %v, expect %d, cookie %q", c.Log.Level, c.Cluster.BootstrapExpect, c.API.CookieName)
	}
	names := []string{c.Policies[0].Name, c.Policies[1].Name, c.Policies[2].Name}
	if strings.Join(names, " ") != "default short web" {
		t.Fatalf("policies: got %v, want default, short and web", names)
	}
	web := session.Policy{
		Name:              "web",
		IdleTimeout:       15 * time.Minute,
		AbsoluteLifetime:  8 * time.Hour,
		Attributes:        session.AttributesLocal,
		AttributesWrite:   session.WriteByBearer,
		InactivityTimeout: 10 * time.Minute,
		NoTickle:          true,
		BindAddress:       session.BindStrict,
		PermanentAllowed:  true,
		LongerIdleAllowed: true,
		RotateGrace:       2500 * time.Millisecond,
		KeyFormat:         session.KeyHex64,
		DeviceBound:       session.DeviceOffer,
		PolicyLimits: session.PolicyLimits{
			MaxSessionsPerUser:    5,
			MaxSessionsPerAddress: 50,
			MaxSessions:           1024,
			OnLimit:               session.OnLimitIdle,
			SingleSession:         true,
			PermanentCounted:      true,
		},
	}
	if c.Policies[2] != web {
		t.Errorf("policy web: got %+v, want %+v", c.Policies[2], web)
	}
	if got := c.Policies[1].BindAddress; got != session.BindOff {
		t.Errorf("bind_address: off, bare: got %q", got)
	}
	if got := c.Policies[1].IdleTimeout; got != 1500*time.Millisecond {
		t.Errorf("idle_timeout_s 1.5: got %v", got)
	}
}

func TestLoad_YAMLMergeKeysAndAliases(t *testing.T) {
	t.Parallel()
	c, err := load(t, "api: &a {listen: '127.0.0.1:9000'}\npeer: {<<: *a, listen: '127.0.0.1:9001'}", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.API.Listen != "127.0.0.1:9000" || c.Cluster.PeerListen != "127.0.0.1:9001" {
		t.Errorf("got %q and %q", c.API.Listen, c.Cluster.PeerListen)
	}
}
