package config_test

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

// TestAlias_QueryCommanderBlocks loads the configuration examples of QueryCommander unchanged.
func TestAlias_QueryCommanderBlocks(t *testing.T) {
	t.Parallel()
	const head = "tokenizer:\n  timeout: 20 # minutes\n  safe_password: abc123456abcdef\n"
	for name, c := range map[string]struct{ yaml, backend string }{
		"local":    {head + "  type: local\n  path: /tmp/tokens\n", config.BackendLocal},
		"dynamodb": {head + "  type: dynamodb\n  table: session_tokens\n", config.BackendDynamoDB},
		"dynamodb, named": {head + "  type: dynamodb\n  table: session_tokens\n  profile_name: " +
			"your_aws_cli_profile_name_here\n  aws_region_name: us-east-1\n", config.BackendDynamoDB},
		"dynamodb, keys": {head + "  type: dynamodb\n  table: session_tokens\n  aws_access_key: " +
			"your_aws_access_key_here\n  aws_secret_key: your_aws_secret_key_here\n  aws_region_name: us-east-1\n",
			config.BackendDynamoDB},
		"redis": {head + "  type: redis\n  host: localhost\n  port: 6379\n  options:\n    ssl: true\n",
			config.BackendRedis},
		"local, all protocols": {head + "  type: local\nprotocols: {faircom: true, netx: true}\n", config.BackendLocal},
		"local, every setting of a log": {head + "  type: local\nnode: {log_store: wal}\naudit: {file: x, nodes: " +
			"leader}\nlimits: {max_stale: 1s}\n" +
			"policies: {web: {max_sessions_per_address: 5, max_sessions: 9, attributes: local}}\n", config.BackendLocal},
	} {
		got, err := load(t, c.yaml, nil, nil)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got.Backend != c.backend || got.Sealing.Password != "abc123456abcdef" {
			t.Errorf("%s: got backend %q", name, got.Backend)
		}
		found := false
		for _, p := range got.ConfiguredPolicies() {
			if p.Name == "tokenizer" && p.IdleTimeout == 20*time.Minute && p.SingleSession {
				found = true
			}
		}
		if !found {
			t.Errorf("%s: got policies %+v", name, got.ConfiguredPolicies())
		}
	}
}

func TestAlias_AllSources(t *testing.T) {
	t.Parallel()
	set := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags := config.AddFlags(set)
	if err := set.Parse([]string{"--tokenizer-port=7000", "--tokenizer-options-ssl"}); err != nil {
		t.Fatal(err)
	}
	environ := []string{"HYDRASTORE_TOKENIZER_SAFE_PASSWORD=abc123456abcdef", "HYDRASTORE_USER_SESSIONPERSISTENCE=false"}
	given := flags.Sources(nil, func(string) string { return "" }).Flags
	c, err := load(t, "tokenizer: {type: redis, host: a, port: 1}", environ, given)
	if err != nil {
		t.Fatal(err)
	}
	if c.Redis.Address != "a:7000" || c.Redis.TLS == nil || c.Sealing.Password != "abc123456abcdef" || !c.SessionsAtNode {
		t.Errorf("got Redis %+v, sealing %+v, node-local sessions %v", c.Redis, c.Sealing, c.SessionsAtNode)
	}
}

func TestAlias_Conflict(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ yaml, variable, want string }{
		{"storage: {type: redis, port: 7000}", "TOKENIZER_PORT=7000", ""},
		{"storage: {type: redis, call_timeout: 1s}\ntokenizer: {call_timeout: 1000ms}", "TOKENIZER_TYPE=redis", ""},
		{"storage: {type: redis, port: 7000}", "TOKENIZER_PORT=7001",
			":1: storage.port: its alias tokenizer.port has a different value (HYDRASTORE_TOKENIZER_PORT)"},
		{"user: {sessionPersistence: false}", "STORAGE_SHARED_SESSIONS=true", "its alias user.sessionPersistence"},
		{"encryption: {passphrase: hidden-passphrase-1}", "TOKENIZER_SAFE_PASSWORD=hidden-passphrase-2",
			"encryption.passphrase: its alias tokenizer.safe_password"},
		{"\ntokenizer: {port: 0}", "STORAGE_TYPE=redis", ":2: tokenizer.port: a number from 1 to 65535"},
	} {
		_, err := load(t, c.yaml, []string{config.EnvPrefix + c.variable}, nil)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s with %s: got %v, want %q", c.yaml, c.variable, err, c.want)
		}
		if err != nil && strings.Contains(err.Error(), "hidden") {
			t.Errorf("the error contains a secret: %v", err)
		}
	}
}
