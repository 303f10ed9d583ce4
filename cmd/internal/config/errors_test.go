package config_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

// Common mistakes and their messages. Each want is a substring of one line.
func TestLoad_Errors(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	cases := []struct {
		name, yaml string
		environ    []string
		flags      map[string]string
		want       []string
	}{
		{
			name: "misspelt key",
			yaml: "api:\n  lisen: :1",
			want: []string{".yaml:2: api.lisen: there is no such setting; did you mean api.listen?"},
		},
		{
			name: "misspelt section",
			yaml: "clutser: {name: x}",
			want: []string{":1: clutser: there is no such setting; did you mean cluster?"},
		},
		{
			name: "no kinds of events",
			yaml: "webhook: {url: 'https://example.com/', events: []}",
			want: []string{"webhook.events: is empty"},
		},
		{name: "nothing near", yaml: "frobnicate: 1", want: []string{":1: frobnicate: there is no such setting"}},
		{name: "dotted key", yaml: "api.listen: :1", want: []string{":1: api.listen: write it as a section"}},
		{name: "several at once", yaml: "api: {x1: 1}\npeer: {yy: 2}\n", want: []string{":1: api.x1", ":2: peer.yy"}},
		{name: "scalar for a section", yaml: "api: 5", want: []string{":1: api: a section is needed"}},
		{name: "list for the file", yaml: "- a", want: []string{"the file must hold sections"}},
		{
			name: "section for a text",
			yaml: "node: {name: {a: b}}",
			want: []string{":1: node.name: a text is needed here, this is a section"},
		},
		{name: "broken YAML", yaml: "api: {listen", want: []string{"this is not valid YAML"}},
		{
			name: "tab", yaml: "api:\n\tlisten: x", want: []string{":2: this line is indented with a tab: YAML requires spaces"},
		},
		{
			name: "tab behind a space",
			yaml: "api:\n  listen: x\n \tsocket: x",
			want: []string{":3: this line is indented with a tab"},
		},
		{
			name: "another column",
			yaml: "api:\n  listen: x\n   socket: x",
			want: []string{":3: this is not valid YAML", "begin in the same column"},
		},
		{name: "open quote", yaml: "node: {name: \"a}", want: []string{"a quote or a bracket is not closed"}},
		{
			name: "no colon",
			yaml: "api:\n  listen :1",
			want: []string{":2: api: a section is needed here", "a colon and a space behind its name"},
		},
		{
			name: "section left out",
			yaml: "data_dir: x",
			want: []string{":1: data_dir: there is no such setting; did you mean node.data_dir?"},
		},
		{
			name: "nothing near in a section",
			yaml: "audit: {frobnicate: 1}",
			want: []string{"audit.frobnicate: there is no such setting (audit has file, max_size, nodes)"},
		},
		{
			name: "repeated key",
			yaml: "api: {listen: ':1'}\napi: {listen: ':2'}",
			want: []string{":2: this is not valid YAML", "already defined"},
		},
		{name: "bad UTF-8", yaml: "node: {name: \"\xff\"}", want: []string{"this is not valid YAML"}},
		{name: "two documents", yaml: "api: {}\n---\napi: {}", want: []string{"more than one YAML document"}},
		{
			name: "huge file",
			yaml: "# " + strings.Repeat("x", config.MaxFileBytes),
			want: []string{"is larger than 1048576 bytes"},
		},
		{
			name: "number for a duration",
			yaml: "limits:\n  request_timeout: 5",
			want: []string{":2: limits.request_timeout: a duration with its unit", "this is 5"},
		},
		{
			name: "duration too long",
			yaml: "limits: {request_timeout: 2h}",
			want: []string{"a duration from 100ms to 1m0s is needed here, this is 2h"},
		},
		{
			name: "attributes too long",
			yaml: "limits: {attribute_value: 65KiB}",
			want: []string{"limits.attribute_value: a size from 4KiB to 64KiB"},
		},
		{
			name: "one attribute longer than all",
			yaml: "limits: {attribute_value: 64KiB}",
			want: []string{"limits.total_attributes: must be from 16KiB to 128KiB, and no less"},
		},
		{
			name: "size without a unit",
			yaml: "audit: {file: audit.log, max_size: 1024}",
			want: []string{"audit.max_size: a size in KiB, MiB or GiB is needed here"},
		},
		{
			name: "event buffer too small",
			yaml: "events: {memory: 512KiB}",
			want: []string{"events.memory: a size from 1MiB to 4GiB is needed here, this is 512KiB"},
		},
		{
			name: "throttle window too long",
			yaml: "throttle: {window: 25h}",
			want: []string{"throttle.window: a duration from 1s to 24h0m0s is needed here"},
		},
		{
			name: "throttle of less than nothing",
			yaml: "throttle: {per_user: -1}",
			want: []string{"throttle.per_user: a number from 0 to 1000000 is needed here"},
		},
		{
			name: "queue without capacity",
			yaml: "throttle: {per_node: 0}",
			want: []string{"throttle.per_node: a number from 1 to 1000000"},
		},
		{
			name: "attempts without time",
			yaml: "throttle: {window: 1s, per_address: 2000}",
			want: []string{"throttle.per_address: 2000 attempts need a throttle.window of at least 2s"},
		},
		{
			name: "text for a number",
			yaml: "api: {max_connections: many}",
			want: []string{`a whole number is needed here, this is "many"`},
		},
		{
			name:    "yes for a bool",
			environ: []string{"HYDRASTORE_LOG_REQUESTS=yes"},
			want:    []string{`HYDRASTORE_LOG_REQUESTS: log.requests: true or false is needed here, this is "yes"`},
		},
		{
			name:    "unknown variable",
			environ: []string{"HYDRASTORE_API_LISTN=:1"},
			want:    []string{"HYDRASTORE_API_LISTN: there is no such setting; did you mean HYDRASTORE_API_LISTEN?"},
		},
		{
			name:  "bad flag",
			flags: map[string]string{"log.level": "loud"},
			want:  []string{`--log-level: log.level: use debug or info or warn or error, this is "loud"`},
		},
		{name: "no port", yaml: "api: {listen: localhost}", want: []string{"api.listen: host:port is needed here"}},
		{name: "port too high", yaml: "api: {listen: ':99999'}", want: []string{"api.listen: host:port is needed here"}},
		{
			name: "one address twice",
			yaml: "api: {listen: '127.0.0.1:9'}\npeer: {listen: '127.0.0.1:9'}",
			want: []string{"127.0.0.1:9 is already the address of peer.listen"},
		},
		{
			name: "all addresses without a name",
			yaml: "peer: {listen: ':8701'}",
			want: []string{"peer.advertise: peer.listen is the wildcard address :8701"},
		},
		{
			name: "advertise everywhere",
			yaml: "peer: {listen: ':8701', advertise: '0.0.0.0:8701'}",
			want: []string{"the host:port that others dial"},
		},
		{
			name: "join without a port",
			yaml: "cluster: {join: [n2], bootstrap_expect: 2}",
			want: []string{
				`cluster.join: the host:port that others dial is needed here, such as node1.example:8701; this is "n2"`,
			},
		},
		{
			name: "join without expect",
			yaml: "cluster:\n  join: ['n2:8701']",
			want: []string{":2: cluster.bootstrap_expect: must be set with cluster.join"},
		},
		{
			name: "expect without join",
			yaml: "cluster: {bootstrap_expect: 3}",
			want: []string{"cluster.join: cluster.bootstrap_expect is 3"},
		},
		{
			name: "invalid audit.nodes", yaml: "audit: {file: x, nodes: some}", want: []string{"audit.nodes: use all or leader"},
		},
		{
			name: "audit to nowhere",
			yaml: "audit:\n  nodes: leader",
			want: []string{":2: audit.nodes: has no effect without audit.file"},
		},
		{name: "neither", yaml: "cluster: {bootstrap_expect: 0}", want: []string{"0 means to join a cluster that exists"}},
		{name: "expect below nothing", yaml: "cluster: {bootstrap_expect: -2}", want: []string{"a number from 0 to 9"}},
		{
			name: "peers without a key",
			yaml: "cluster: {join: ['n1:8701', 'n2:8701'], bootstrap_expect: 2}",
			want: []string{
				"gossip.keys: the nodes of a cluster share a key, and none is set: make one with `hydrastore cluster key > FILE`",
			},
		},
		{
			name: "joining without the cluster's key",
			yaml: "cluster: {join: ['n1:8701'], bootstrap_expect: 0}",
			want: []string{"gossip.keys: a node that joins a cluster needs the cluster's key: copy the file"},
		},
		{name: "half a certificate", yaml: "api: {tls: {cert_file: x}}", want: []string{"api.tls needs both"}},
		{
			name: "missing certificate",
			yaml: "api: {tls: {cert_file: /none.pem, key_file: /none.key}}",
			want: []string{"/none.pem and /none.key cannot be used", "no such file"},
		},
		{
			name: "two of three peer files",
			yaml: "peer: {tls: {cert_file: a, key_file: b}}",
			want: []string{"peer.tls needs all of"},
		},
		{
			name: "short gossip key",
			yaml: "gossip: {keys: [aGVsbG8=]}",
			want: []string{"key 1 is not the base64 of 16, 24 or 32 bytes"},
		},
		{name: "keys twice", yaml: "gossip: {keys: [aGVsbG8=], keys_file: x}", want: []string{"use one of them"}},
		{
			name: "no keys file",
			yaml: "gossip: {keys_file: /none}",
			want: []string{"/none cannot be read: no such file", "hydrastore cluster key > FILE"},
		},
		{name: "empty keys file", yaml: "gossip: {keys_file: " + file("empty", "\n") + "}", want: []string{"holds no key"}},
		{
			name: "data directory is a file",
			yaml: "node: {data_dir: " + file("plain", "") + "}",
			want: []string{"is not a directory"},
		},
		{
			name: "storage path is a file",
			yaml: "storage: {type: local, path: " + file("plain too", "") + "}",
			want: []string{"storage.path: ", "is not a directory"},
		},
		{
			name: "log store",
			yaml: "node: {log_store: sqlite}",
			want: []string{`node.log_store: use boltdb or wal, this is "sqlite"`},
		},
		{name: "node name", yaml: "node: {name: 'a b'}", want: []string{"node.name: a name has 1 to 63"}},
		{
			name: "long socket",
			yaml: "api: {socket: /" + strings.Repeat("x", 120) + "}",
			want: []string{"api.socket: the path of a Unix socket"},
		},
		{
			name: "cookie name",
			yaml: "api: {cookie: {name: 'a b'}}",
			want: []string{`a cookie's name has 1 to 64 letters, digits, '-' and '_', this is "a b"`},
		},
		{
			name: "PROXY without trusted proxies",
			yaml: "api: {proxy_protocol: true}",
			want: []string{"api.proxy_protocol: requires api.trusted_proxies"},
		},
		{
			name: "proxy",
			yaml: "api: {trusted_proxies: [lb]}",
			want: []string{`an address or a network is needed here, such as 10.0.0.5 or 10.0.0.0/8; this is "lb"`},
		},
		{
			name: "safe password of the example",
			yaml: "encryption: {passphrase: default_password}",
			want: []string{":1: encryption.passphrase: must not be empty or the example value"},
		},
		{
			name: "empty safe password",
			yaml: "encryption: {passphrase: ''}",
			want: []string{"encryption.passphrase: must not be empty or the example value"},
		},
		{
			name:    "short safe password",
			environ: []string{"HYDRASTORE_ENCRYPTION_PASSPHRASE=short"},
			want:    []string{"HYDRASTORE_ENCRYPTION_PASSPHRASE: encryption.passphrase: has at least 12 bytes, this has 5"},
		},
		{
			name: "safe password of another kind",
			yaml: "encryption: {passphrase: [hidden-word]}",
			want: []string{"encryption.passphrase: a text is needed here: put it in quotes"},
		},
		{
			name: "earlier safe password of the example",
			yaml: "encryption: {previous_passphrases: [default_password]}",
			want: []string{"encryption.previous_passphrases: must not be empty or the example value"},
		},
		{
			name: "tokenizer nonsense",
			yaml: "storage: {type: paper}",
			want: []string{`storage.type: use raft or local or redis or dynamodb, this is "paper"`},
		},
		{
			name: "tokenizer path",
			yaml: "storage: {path: /tmp}",
			want: []string{":1: storage.path: has no effect while storage.type is raft"},
		},
		{
			name: "several local nodes",
			yaml: "storage: {type: local}\ncluster: {bootstrap_expect: 3, join: ['a:1', 'b:1']}",
			want: []string{
				":2: cluster.bootstrap_expect: storage.type local is for one server",
				"cluster.join: storage.type local is for one server",
			},
		},
		{
			name: "peers without a cluster",
			yaml: "storage: {type: redis}\npeer: {listen: 'a:1'}",
			want: []string{":2: peer.listen: has no effect while storage.type is redis"},
		},
		{
			name: "peers of a local node",
			yaml: "storage: {type: local}\ngossip: {keys: [x]}",
			want: []string{":2: gossip.keys: has no effect while storage.type is local"},
		},
		{
			name: "tokenizer timeout",
			yaml: "tokenizer: {timeout: 0}",
			want: []string{":1: tokenizer.timeout: a number above 0"},
		},
		{
			name: "compat setting without a value",
			yaml: "userdata:\n  maxsessionkeyage:",
			want: []string{":2: userdata.maxsessionkeyage: a value is needed"},
		},
		{name: "compat timers", yaml: "user: {sessionDuration: 99999999999}\nuserdata: {maxsessionkeyage: -1}",
			want: []string{
				":1: user.sessionDuration: gives the policy netx an invalid value: must be between",
				":2: userdata.maxsessionkeyage: gives the policy flowtraq"}},
		{
			name: "compat word misspelt",
			yaml: "user: {sesionDuration: 30}",
			want: []string{"did you mean user.sessionDuration?"},
		},
		{
			name: "compat word unknown",
			yaml: "jsonActionApiDefaults: {defaultCommit: x}",
			want: []string{"jsonActionApiDefaults.defaultCommit: there is no such setting"},
		},
		{
			name: "path of the server",
			yaml: "protocols: {netx: true, netx_path: /v1/json}",
			want: []string{":1: protocols.netx_path: the path \"/v1/json\" belongs to the server"},
		},
		{
			name: "path of another protocol",
			yaml: "protocols: {faircom: true, netx: true, netx_path: /api}",
			want: []string{"/api is the path of protocols.faircom"},
		},
		{name: "path without slash", yaml: "protocols: {netx_path: json}", want: []string{"must begin with a slash"}},
		{
			name: "negative for a protocol",
			yaml: "jsonActionApiDefaults: {idleCursorTimeoutSeconds: -1}",
			want: []string{"a number from 0 to"},
		},
		{
			name: "long names",
			yaml: "livejournal: {maxUserName: 129}",
			want: []string{":1: livejournal.maxUserName: a number from 1 to 128"},
		},
		{
			name: "compat minutes",
			yaml: "user: {sessionDuration: 30m}",
			want: []string{":1: user.sessionDuration: a whole number is needed here"},
		},
		{
			name: "block and policy",
			yaml: "user: {sessionDuration: 5}\npolicies: {netx: {}}",
			want: []string{":1: user.sessionDuration: policies.netx is set too"},
		},
		{
			name: "policy preset",
			yaml: "policies:\n  a: {preset: best}",
			want: []string{":2: policies.a.preset: use one of application, faircom, flowtraq, high-value,", `this is "best"`},
		},
		{
			name: "policy field",
			yaml: "policies:\n  default:\n    idle_timeout: 5",
			want: []string{":3: policies.default.idle_timeout: there is no such setting; did you mean idle_timeout_s?"},
		},
		{
			name: "key format",
			yaml: "policies:\n  default:\n    key_format: 5x",
			want: []string{":3: policies.default.key_format: must be \"native\", \"hex32\""},
		},
		{
			name: "policy limit",
			yaml: "policies:\n  default:\n    max_sessions_per_user: 10001",
			want: []string{":3: policies.default.max_sessions_per_user: must be between 0 (no limit) and 10000"},
		},
		{
			name: "policy limit in words",
			yaml: "policies:\n  default:\n    max_sessions: many",
			want: []string{":3: policies.default.max_sessions: a whole number is needed"},
		},
		{
			name: "policy eviction",
			yaml: "policies:\n  default:\n    on_limit: kick",
			want: []string{":3: policies.default.on_limit: must be "},
		},
		{
			name: "policy value",
			yaml: "policies:\n  default:\n    idle_timeout_s: -1",
			want: []string{":3: policies.default.idle_timeout_s: a number of seconds from 0"},
		},
		{
			name: "policy binding",
			yaml: "policies:\n  a: {bind_address: sometimes}",
			want: []string{`:2: policies.a.bind_address: must be "off", "log" or "strict"`},
		},
		{
			name: "policy switch",
			yaml: "policies:\n  a: {no_tickle: 5}",
			want: []string{":2: policies.a.no_tickle: true or false is needed here"},
		},
		{
			name: "policy text",
			yaml: "policies:\n  default: {idle_timeout_s: 5m}",
			want: []string{`:2: policies.default.idle_timeout_s: a number of seconds is needed here, this is "5m"`},
		},
		{
			name: "policy rule",
			yaml: "policies:\n  a:\n    idle_timeout_s: 5\n    touch_window_s: 6",
			want: []string{":4: policies.a.touch_window_s: must not exceed the idle timeout"},
		},
		{
			name: "policy without end",
			yaml: "policies:\n  default: {idle_timeout_s: 0, absolute_lifetime_s: 0}",
			want: []string{"would never end"},
		},
		{
			name: "policy name",
			yaml: "policies:\n  A: {}",
			want: []string{":2: policies.A: a policy's name has lower-case letters"},
		},
		{
			name: "policy is a number",
			yaml: "policies: {a: 5}",
			want: []string{"policies.a: the fields of a policy are needed here, this is 5"},
		},
		{
			name:  "policies from flag",
			flags: map[string]string{"policies": "hello"},
			want:  []string{"--policies: policies: a YAML or JSON text with policies by name"},
		},
		{
			name:  "policy field from flag",
			flags: map[string]string{"policies": "{a: {x: 1}}"},
			want:  []string{"--policies: policies.a.x: there is no such setting"},
		},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			_, err := load(t, c.yaml, c.environ, c.flags)
			if _, ok := errors.AsType[config.Problems](err); !ok {
				t.Fatalf("got %v, want Problems", err)
			}
			for _, want := range c.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("got:\n%v\nwant in it:\n%s", err, want)
				}
			}
		})
	}
}

func TestLoad_MissingFile(t *testing.T) {
	t.Parallel()
	_, err := config.Load(config.Sources{File: "/none/hydrastore.yaml"})
	if want := "/none/hydrastore.yaml: cannot be read: no such file or directory"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestLoad_ErrorsOmitSecrets(t *testing.T) {
	t.Parallel()
	const secret = "c2VjcmV0LXNlY3JldA"
	for _, yaml := range []string{"gossip: {keys: [" + secret + "]}", "gossip: {keys: [{a: " + secret + "}]}",
		"gossip: {keys: {a: " + secret + "}}"} {
		_, err := load(t, yaml, nil, nil)
		if err == nil {
			t.Errorf("%s: got no error", yaml)
		} else if strings.Contains(err.Error(), secret) {
			t.Errorf("the error repeats the key: %v", err)
		}
	}
}
