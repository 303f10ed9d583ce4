package redis_test

import (
	"os"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

// Invalid settings are reported without connecting.
func TestValidate(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]redis.Config{
		"nothing":           {},
		"two ways":          {Address: "a:1", Cluster: []string{"b:1"}},
		"no master":         {Sentinel: redis.Sentinel{Addresses: []string{"a:1"}}},
		"no Sentinels":      {Sentinel: redis.Sentinel{Master: "m"}},
		"cluster database":  {Cluster: []string{"a:1"}, Database: 1},
		"negative database": {Address: "a:1", Database: -1},
		"no password":       {Address: "a:1", User: "u"},
		"a brace":           {Address: "a:1", Prefix: "a{b"},
		"a long prefix":     {Address: "a:1", Prefix: strings.Repeat("x", 65)},
		"replicas below 0":  {Address: "a:1", WaitReplicas: -1},
		"too many replicas": {Address: "a:1", WaitReplicas: redis.MaxWaitReplicas + 1},
		"too many":          {Cluster: make([]string, redis.MaxAddresses+1)},
	} {
		if err := c.Validate(); err == nil {
			t.Errorf("%s: no error", what)
		}
		if s, err := redis.Open(t.Context(), c); err == nil {
			_ = s.Close()
			t.Errorf("%s: opened", what)
		}
	}
}

// Each start warns about failovers unless WaitReplicas is set.
func TestOpen_WarnsWithoutWaitReplicas(t *testing.T) {
	t.Parallel()
	for what, c := range map[string]redis.Config{
		"Sentinels": {Sentinel: redis.Sentinel{Master: "m", Addresses: []string{"127.0.0.1:1"}}},
		"a cluster": {Cluster: []string{"127.0.0.1:1"}},
		"replicas":  {Cluster: []string{"127.0.0.1:1"}, WaitReplicas: 1},
		"a server":  {Address: "127.0.0.1:1"},
	} {
		log := &logBuffer{}
		c.Logger = log.logger()
		open(t, c)
		if got, want := strings.Contains(log.String(), "storage.wait_replicas"), what == "Sentinels" ||
			what == "a cluster"; got != want {
			t.Errorf("%s: warned %v, want %v: %s", what, got, want, log)
		}
	}
}

// The documentation lists the permissions that the tests run with.
func TestDocs_ListPermissions(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/backends.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{redis.Permissions, redis.ClusterPermissions, redis.WaitPermissions} {
		if !strings.Contains(string(page), text) {
			t.Errorf("docs/backends.md does not have %q", text)
		}
	}
}
