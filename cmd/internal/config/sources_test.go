package config_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// Each block of another system's settings creates the policy of its preset, with the given overrides.
func TestLoad_CompatBlocksCreatePolicies(t *testing.T) {
	t.Parallel()
	c, err := load(t, `
tokenizer: {timeout: 7}
user: {sessionDuration: 15, sessionInactivityTimeout: 0, sessionNoTickle: true}
userdata: {maxsessionkeyage: 120}
jsonActionApiDefaults: {idleConnectionTimeoutSeconds: 90, enablePermanentJsonApiSessions: true, maxJsonApiSessions: 12,
  maxJsonApiSessionsPerIpAddress: 0, maxJsonApiSessionsPerUsername: 3}
livejournal: {short: 36h, long: 1440h}
policies:
  shop: {preset: high-value, idle_timeout_s: 240}
`, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	preset := func(name string, change func(*session.Policy)) session.Policy {
		p, _ := contract.Preset(name)
		change(&p)
		return p
	}
	want := []session.Policy{
		preset("faircom", func(p *session.Policy) {
			p.IdleTimeout, p.PermanentAllowed = 90*time.Second, true
			p.MaxSessions, p.MaxSessionsPerAddress, p.MaxSessionsPerUser = 12, 0, 3
		}),
		preset("flowtraq", func(p *session.Policy) { p.IdleTimeout = 2 * time.Minute }),
		preset("livejournal-long", func(p *session.Policy) { p.IdleTimeout = 60 * 24 * time.Hour }),
		preset("livejournal-short", func(p *session.Policy) { p.IdleTimeout = 36 * time.Hour }),
		preset("netx", func(p *session.Policy) { p.IdleTimeout, p.InactivityTimeout, p.NoTickle = 15*time.Minute, 0, true }),
		preset("high-value", func(p *session.Policy) { p.Name, p.IdleTimeout = "shop", 4*time.Minute }),
		preset("tokenizer", func(p *session.Policy) { p.IdleTimeout = 7 * time.Minute }),
	}
	if got := c.ConfiguredPolicies(); !slices.Equal(got, want) {
		t.Errorf("got\n%+v, want\n%+v", got, want)
	}
	if len(c.Policies) != len(want)+1 {
		t.Errorf("%d policies in all, want those and the default one", len(c.Policies))
	}
}

// Settings that a block omits keep the preset's values, and disabled keys need no policy.
func TestLoad_CompatBlocksKeepPresetDefaults(t *testing.T) {
	t.Parallel()
	c, err := load(t, "user: {sessionNoTickle: false}\nuserdata: {maxsessionkeyage: 0}\npolicies: {default: {}}", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	netx, _ := contract.Preset("netx")
	if want := []session.Policy{contract.DefaultPolicy(), netx}; !slices.Equal(c.ConfiguredPolicies(), want) {
		t.Errorf("got %+v, want %+v", c.ConfiguredPolicies(), want)
	}
}

func TestLoad_SourcePrecedence(t *testing.T) {
	t.Parallel()
	file := "cluster: {heartbeat_timeout: 1s, dead_after: 1h, name: file}"
	environ := []string{"HYDRASTORE_CLUSTER_HEARTBEAT_TIMEOUT=2s", "HYDRASTORE_CLUSTER_NAME=env", "HOME=/root"}
	c, err := load(t, file, environ, map[string]string{"cluster.name": "flag"})
	if err != nil {
		t.Fatal(err)
	}
	if c.Cluster.DeadAfter != time.Hour || c.Cluster.ElectionTimeout != 2*time.Second || c.Cluster.ClusterName != "flag" {
		t.Errorf(
			"got %v (want 1h from the file), %v (want 2s from the environment), %q (want flag)",
			c.Cluster.DeadAfter,
			c.Cluster.ElectionTimeout,
			c.Cluster.ClusterName,
		)
	}
}

func TestLoad_PoliciesFromEnvironment(t *testing.T) {
	t.Parallel()
	c, err := load(t, "", []string{`HYDRASTORE_POLICIES={"default":{"idle_timeout_s":2,"touch_window_s":0}}`}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.Policies[0]; len(c.Policies) != 1 || got.IdleTimeout != 2*time.Second || got.TouchWindow != 0 {
		t.Errorf("got %+v, want the default policy with 2 s and no window", c.Policies)
	}
}

func TestLoad_IgnoresUnrelatedVariables(t *testing.T) {
	t.Parallel()
	environ := []string{
		"HYDRASTORE_SERVICE_HOST=10.0.0.1", "HYDRASTORE_SERVICE_PORT_API=8700", "HYDRASTORE_PORT=tcp://10.0.0.1:8700",
		"HYDRASTORE_PORT_8700_TCP_ADDR=10.0.0.1", "HYDRASTORE_E2E_RACE=1", "HYDRASTORE_ADMIN_PASSWORD=secret",
		"HYDRASTORE_ADDRESS=a:1", "PATH=/bin",
	}
	if _, err := load(t, "", environ, nil); err != nil {
		t.Error(err)
	}
}

func TestSettings_HaveFlagAndVariable(t *testing.T) {
	t.Parallel()
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags := config.AddFlags(set)
	seen := map[string]string{}
	for _, s := range config.Settings() {
		variable := config.EnvPrefix + strings.ToUpper(strings.ReplaceAll(s.Key, ".", "_"))
		flag := strings.ToLower(strings.NewReplacer(".", "-", "_", "-").Replace(s.Key))
		if other := seen[variable]; other != "" {
			t.Errorf("%s and %s share the variable %s", s.Key, other, variable)
		}
		seen[variable] = s.Key
		if s.Help == "" {
			t.Errorf("%s has no help", s.Key)
		}
		if s.Secret {
			continue
		}
		if help := set.Lookup(flag).Usage; strings.Contains(help, "](") || strings.Contains(help, "`") {
			t.Errorf("%s: a terminal shows Markdown: %s", s.Key, help)
		}
		if err := set.Set(flag, "x"); err != nil {
			t.Errorf("%s: %v", s.Key, err)
		}
		in := flags.Sources(nil, func(string) string { return "file" })
		if in.Flags[s.Key] != "x" || in.File != "file" {
			t.Errorf("%s: the flag --%s gave %q, the file is %q", s.Key, flag, in.Flags[s.Key], in.File)
		}
	}
}
