package e2e_test

import (
	"bytes"
	"encoding/base64"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

// badInput is an invalid command line or file, with a substring of the expected error.
type badInput struct {
	name    string
	args    []string
	config  string // of server --config, when there are no args
	environ []string
	files   map[string]string // in the working directory
	wantErr string
	secret  string // must not be echoed
}

// Each mistake must exit with code 2 and a specific message, with no standard output, no new files and no request.
func TestCLI_RejectsBadInput(t *testing.T) {
	t.Parallel()
	tables := map[string][]badInput{
		"commands": badCommands(), "settings": badSettings(), "files": badFiles(), "environment": badEnvironment(),
		"policies": badPolicies(), "requests": badRequests(), "secrets": badSecrets(),
	}
	for table, list := range tables {
		for _, b := range list {
			t.Run(table+"/"+b.name, func(t *testing.T) {
				t.Parallel()
				b.try(t)
			})
		}
	}
}

// try runs the command with an unreachable address, so a command that sends a request exits with another code.
func (b badInput) try(t *testing.T) {
	b.tryAt(t, "127.0.0.1:1")
}

// tryAt runs the command against the given node address.
func (b badInput) tryAt(t *testing.T, address string) {
	dir := t.TempDir()
	files := map[string]string{}
	for name, text := range b.files {
		files[name] = text
	}
	args := b.args
	if args == nil {
		files["hydrastore.yaml"] = b.config
		args = []string{"server", "--config", "hydrastore.yaml"}
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	environ := append([]string{"HYDRASTORE_ADDRESS=" + address}, b.environ...)
	got := command{args: args, environ: environ, dir: dir}.run(t)
	if got.code != 2 || !strings.Contains(got.stderr, b.wantErr) {
		t.Errorf("%s: exit code %d, want 2; standard error should contain %q:\n%s", b.name, got.code, b.wantErr, got.stderr)
	}
	if got.stdout != "" {
		t.Errorf("standard output: %q", got.stdout)
	}
	const limit = 4000
	if len(got.stderr) > limit || strings.Contains(got.stderr, "goroutine ") {
		t.Errorf("standard error is %d bytes, or a stack:\n%.2000s", len(got.stderr), got.stderr)
	}
	if b.secret != "" && strings.Contains(got.stderr, b.secret) {
		t.Errorf("standard error repeats a secret:\n%s", got.stderr)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		if _, given := files[entry.Name()]; !given {
			t.Errorf("%s was made", entry.Name())
		}
	}
}

func badCommands() []badInput {
	return []badInput{
		{name: "unknown command", args: words("serve"), wantErr: "server"},
		{name: "unknown below a command", args: words("cluster member"), wantErr: "members"},
		{name: "nothing below a command", args: words("cluster"), wantErr: "members"},
		{name: "unknown flag", args: words("server --api-lisen=127.0.0.1:0"), wantErr: "--api-lisen"},
		{name: "unknown short flag", args: words("server -x"), wantErr: "'x'"},
		{name: "flag without its value", args: words("server --api-listen"), wantErr: "--api-listen"},
		{name: "arguments where none belong", args: words("server now"), wantErr: "now"},
		{name: "missing argument", args: words("user add"), wantErr: "user add NAME"},
		{name: "too many arguments", args: words("user add ada bob"), wantErr: "user add NAME"},
		{
			name: "a secret as a flag", args: words("server --gossip-keys=c2VjcmV0"), wantErr: "--gossip-keys",
			secret: "c2VjcmV0",
		},
		{name: "shell without completion", args: words("completion tcsh"), wantErr: "bash"},
		{name: "unknown output", args: words("whoami -o xml"), wantErr: "json"},
		{name: "unknown work for bench", args: words("bench sleep"), wantErr: "check-extend"},
		{name: "no clients for bench", args: words("bench create --clients 0"), wantErr: "clients"},
		{name: "too many clients for bench", args: words("bench create --clients 1000000000"), wantErr: "clients"},
		{name: "bench for no time", args: words("bench create --duration 0s"), wantErr: "duration"},
		{name: "port of dev too high", args: words("dev --once --port-base 65530"), wantErr: "port-base"},
		{name: "port of dev negative", args: words("dev --once --port-base -1"), wantErr: "port-base"},
		{name: "version of what", args: words("version 2"), wantErr: "2"},
	}
}

func badSettings() []badInput {
	return []badInput{
		{name: "unknown key", config: "api: {lisen: '127.0.0.1:0'}", wantErr: "api.listen"},
		{name: "unknown section", config: "clutser: {name: x}", wantErr: "cluster"},
		{name: "section with a value", config: "api: yes", wantErr: "api"},
		{name: "list at the top", config: "- api", wantErr: "section"},
		{name: "text for a number", config: "cluster: {bootstrap_expect: three}", wantErr: `"three"`},
		{name: "number for a duration", config: "limits: {request_timeout: 5}", wantErr: "5s"},
		{name: "duration too short", config: "limits: {request_timeout: 1ns}", wantErr: "100ms"},
		{name: "duration too long", config: "limits: {request_timeout: 9000h}", wantErr: "1m"},
		{
			name:    "duration beyond the type",
			config:  "limits: {request_timeout: 99999999999999h}",
			wantErr: "limits.request_timeout",
		},
		{name: "negative duration", config: "api: {drain_delay: -1s}", wantErr: "api.drain_delay"},
		{
			name: "number beyond the type", config: "api: {max_connections: 99999999999999999999}",
			wantErr: "api.max_connections",
		},
		{name: "fraction for a whole number", config: "api: {max_connections: 1.5}", wantErr: "api.max_connections"},
		{name: "text for a truth", config: "log: {requests: maybe}", wantErr: "log.requests"},
		{name: "list for a text", config: "node: {name: [a, b]}", wantErr: "node.name"},
		{name: "numbers in a list", config: "api: {trusted_proxies: [1, 2]}", wantErr: "api.trusted_proxies"},
		{name: "no network", config: "api: {trusted_proxies: [10.0.0.0/99]}", wantErr: "10.0.0.0/99"},
		{name: "address without a port", config: "api: {listen: localhost}", wantErr: "api.listen"},
		{name: "port too high", config: "api: {listen: '127.0.0.1:70000'}", wantErr: "70000"},
		{name: "one address for two", config: "api: {listen: '127.0.0.1:8701'}", wantErr: "8701"},
		{
			name:    "peers without a key",
			config:  "cluster: {join: ['127.0.0.1:8711'], bootstrap_expect: 2}",
			wantErr: "hydrastore cluster key",
		},
		{name: "all addresses to advertise", config: "peer: {advertise: '0.0.0.0:8701'}", wantErr: "peer.advertise"},
		{name: "no join list", config: "cluster: {bootstrap_expect: 3}", wantErr: "cluster.join"},
		{name: "expectation unsaid", config: "cluster: {join: ['127.0.0.1:8711']}", wantErr: "cluster.bootstrap_expect"},
		{
			name:    "too many to expect",
			config:  "cluster: {join: ['127.0.0.1:8711'], bootstrap_expect: 1000}",
			wantErr: "cluster.bootstrap_expect",
		},
		{name: "name with spaces", config: "node: {name: 'my node'}", wantErr: "node.name"},
		{name: "huge name", config: "node: {name: " + strings.Repeat("n", 5000) + "}", wantErr: "node.name"},
		{name: "unknown log store", config: "node: {log_store: sqlite}", wantErr: "boltdb"},
		{name: "unknown level", config: "log: {level: loud}", wantErr: "debug"},
		{name: "long socket path", config: "api: {socket: /" + strings.Repeat("s", 200) + "}", wantErr: "api.socket"},
		{name: "half a certificate", config: "api: {tls: {cert_file: cert.pem}}", wantErr: "key_file"},
		{name: "missing certificate", config: "api: {tls: {cert_file: no.pem, key_file: no.key}}", wantErr: "no.pem"},
		{name: "cookie name", config: "api: {cookie: {name: 'a;b'}}", wantErr: "api.cookie.name"},
		{name: "unknown storage backend", config: "storage: {type: mongodb}", wantErr: "storage.type"},
		{name: "a setting without effect", config: "storage: {path: tokens}", wantErr: "no effect"},
		{
			name:    "data directory is a file",
			config:  "node: {data_dir: taken}",
			files:   map[string]string{"taken": "x"},
			wantErr: "taken",
		},
		{name: "several at once", config: "api: {lisen: a}\nlogs: {level: info}", wantErr: "logs"},
	}
}

func badFiles() []badInput {
	server := words("server --config hydrastore.yaml")
	file := func(text string) map[string]string { return map[string]string{"hydrastore.yaml": text} }
	return []badInput{
		{name: "missing", args: words("server --config nowhere.yaml"), wantErr: "nowhere.yaml"},
		{
			name:    "missing, from the environment",
			args:    words("server"),
			environ: []string{"HYDRASTORE_CONFIG=nowhere.yaml"},
			wantErr: "nowhere.yaml",
		},
		{name: "no name", args: []string{"server", "--config", ""}, wantErr: "config"},
		{name: "a directory", args: words("server --config ."), wantErr: "."},
		{name: "not YAML", args: server, files: file("api: {listen: ["), wantErr: "hydrastore.yaml"},
		{name: "tabs", args: server, files: file("api:\n\tlisten: x"), wantErr: "hydrastore.yaml:2"},
		{name: "binary", args: server, files: file("\x00\x01\x02\xff\xfe"), wantErr: "hydrastore.yaml"},
		{name: "not UTF-8", args: server, files: file("node: {name: \"caf\xe9\"}"), wantErr: "hydrastore.yaml"},
		{
			name: "UTF-16 with an unknown key", args: server, files: file(utf16le("api: {lisen: x}")),
			wantErr: "hydrastore.yaml",
		},
		{name: "huge", args: server, files: file("# " + strings.Repeat("x", 1<<20)), wantErr: "larger"},
		{
			name: "two documents", args: server, files: file("log: {level: info}\n---\nlog: {level: debug}"),
			wantErr: "document",
		},
		{name: "a key twice", args: server, files: file("log: {level: info, level: debug}"), wantErr: "level"},
		{
			name:    "config check reports the same",
			args:    words("config check hydrastore.yaml"),
			files:   file("api: {lisen: x}"),
			wantErr: "api.listen",
		},
		{name: "check of a missing file", args: words("config check nowhere.yaml"), wantErr: "nowhere.yaml"},
	}
}

func badEnvironment() []badInput {
	with := func(name, pair, wantErr string) badInput {
		return badInput{name: name, args: words("server"), environ: []string{pair}, wantErr: wantErr}
	}
	return []badInput{
		with("unknown variable", "HYDRASTORE_API_LISTN=127.0.0.1:0", "HYDRASTORE_API_LISTEN"),
		with("wrong type", "HYDRASTORE_CLUSTER_BOOTSTRAP_EXPECT=many", "HYDRASTORE_CLUSTER_BOOTSTRAP_EXPECT"),
		with("empty", "HYDRASTORE_API_LISTEN=", "HYDRASTORE_API_LISTEN"),
		with("duration without a unit", "HYDRASTORE_API_DRAIN_DELAY=5", "HYDRASTORE_API_DRAIN_DELAY"),
		with("policies that are no YAML", "HYDRASTORE_POLICIES={", "HYDRASTORE_POLICIES"),
		{
			name:    "a setting of the file that a flag breaks",
			args:    words("server --cluster-heartbeat-timeout soon"),
			wantErr: "--cluster-heartbeat-timeout",
		},
	}
}

func badPolicies() []badInput {
	policy := func(name, fields, wantErr string) badInput {
		return badInput{name: name, config: "policies: {web: " + fields + "}", wantErr: wantErr}
	}
	return []badInput{
		policy("unknown field", "{idle_timeout: 5}", "idle_timeout_s"),
		policy("wrong type", "{idle_timeout_s: soon}", "idle_timeout_s"),
		policy("negative", "{idle_timeout_s: -5}", "idle_timeout_s"),
		policy("not a number", "{idle_timeout_s: .nan}", "idle_timeout_s"),
		policy("infinite", "{idle_timeout_s: .inf}", "idle_timeout_s"),
		policy("huge", "{absolute_lifetime_s: 1e300}", "absolute_lifetime_s"),
		policy("window above the idle timeout", "{idle_timeout_s: 2, touch_window_s: 50}", "touch_window_s"),
		policy("unknown writer", "{attributes_write: everybody}", "attributes_write"),
		policy("of a later version", "{key_format: uuid}", "key_format"),
		policy("no fields", "[1]", "policies.web"),
		{name: "bad name", config: "policies: {'a b': {}}", wantErr: "a b"},
		{name: "a list of policies", config: "policies: [web]", wantErr: "policies"},
	}
}

// badRequests are rejected before any request is sent.
func badRequests() []badInput {
	return []badInput{
		{name: "no address", args: words("whoami --address http://"), wantErr: "address"},
		{name: "address with a path", args: words("whoami --address http://127.0.0.1:1/v1"), wantErr: "address"},
		{name: "address of another kind", args: words("whoami --address ftp://127.0.0.1:1"), wantErr: "ftp"},
		{name: "timeout without a unit", args: words("whoami --timeout 5"), wantErr: "--timeout"},
		{name: "timeout in the past", args: words("whoami --timeout -5s"), wantErr: "timeout"},
		{name: "missing password file", args: words("login ada --password-file nowhere"), wantErr: "nowhere"},
		{name: "login without a user", args: words("login"), wantErr: "login USER"},
		{name: "key beside a user", args: words("whoami --session-key hs_x --user ada"), wantErr: "--session-key"},
		{name: "missing CA file", args: words("whoami --address https://127.0.0.1:1 --ca-file nowhere"), wantErr: "nowhere"},
		{name: "bad session id", args: withKey("session show not-an-id"), wantErr: "26 characters"},
		{name: "revoke nothing", args: withKey("session revoke"), wantErr: "id"},
		{name: "revoke by a bad address", args: withKey("session revoke --client-ip 300.1.1.1"), wantErr: "300.1.1.1"},
		{name: "list idle for less than nothing", args: withKey("session list --idle-longer-than -1m"), wantErr: "idle"},
		{name: "policy with a bad timeout", args: withKey("policy set web --idle-timeout soon"), wantErr: "idle-timeout"},
	}
}

func badSecrets() []badInput {
	short := base64.StdEncoding.EncodeToString([]byte("too short"))
	server := words("server")
	return []badInput{
		{
			name:    "gossip key that is not base64",
			config:  "gossip: {keys: ['not!base64!at!all']}",
			wantErr: "gossip.keys",
			secret:  "not!base64!at!all",
		},
		{name: "gossip key of a wrong length", config: "gossip: {keys: ['" + short + "']}", wantErr: "32", secret: short},
		{
			name:    "gossip key as a number",
			config:  "gossip: {keys: [1234567890123456]}",
			wantErr: "gossip.keys",
			secret:  "1234567890123456",
		},
		{
			name:    "gossip keys in the environment",
			args:    server,
			environ: []string{"HYDRASTORE_GOSSIP_KEYS=" + short},
			wantErr: "HYDRASTORE_GOSSIP_KEYS",
			secret:  short,
		},
		{name: "missing file of keys", config: "gossip: {keys_file: nowhere}", wantErr: "nowhere"},
		{
			name:    "empty file of keys",
			config:  "gossip: {keys_file: keys}",
			files:   map[string]string{"keys": "\n"},
			wantErr: "keys",
		},
		{
			name:    "short admin password",
			args:    server,
			environ: []string{"HYDRASTORE_ADMIN_PASSWORD=qwx7"},
			wantErr: "HYDRASTORE_ADMIN_PASSWORD",
			secret:  "qwx7",
		},
		{
			name:    "missing file of the admin password",
			args:    server,
			environ: []string{"HYDRASTORE_ADMIN_PASSWORD_FILE=nowhere"},
			wantErr: "nowhere",
		},
		{
			name:    "admin password twice",
			args:    server,
			environ: []string{"HYDRASTORE_ADMIN_PASSWORD=" + adminPassword, "HYDRASTORE_ADMIN_PASSWORD_FILE=x"},
			wantErr: "not both",
			secret:  adminPassword,
		},
		{
			name:    "short password in a file",
			args:    withKey("user add ada --new-password-file pw"),
			files:   map[string]string{"pw": "qwx7\n"},
			wantErr: "8",
			secret:  "qwx7",
		},
		{
			name:    "huge password in a file",
			args:    withKey("user add ada --new-password-file pw"),
			files:   map[string]string{"pw": strings.Repeat("qwx7", 50_000)},
			wantErr: "1024 bytes",
			secret:  "qwx7qwx7",
		},
	}
}

func words(line string) []string { return strings.Fields(line) }

// For input that only the cluster can validate, the command reports the error and changes nothing.
func TestCLI_ClusterRejectsBadInput(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	admin := c.admin()
	before := c.must(0, http.StatusOK, request{method: http.MethodGet, path: "/v1/users", key: admin}).text
	for _, b := range rejectedByCluster() {
		b.environ = append(b.environ, "HYDRASTORE_SESSION_KEY="+admin)
		b.tryAt(t, c.nodes[0].api)
	}
	after := c.must(0, http.StatusOK, request{method: http.MethodGet, path: "/v1/users", key: admin}).text
	if !bytes.Equal(before, after) {
		t.Errorf("the users were %s and are %s", before, after)
	}
}

func rejectedByCluster() []badInput {
	long := strings.Repeat("u", 2000)
	return []badInput{
		{name: "unknown role", args: words("user add ada --no-password --role king"), wantErr: "king"},
		{name: "empty user name", args: append(words("user add --no-password"), " "), wantErr: "user"},
		{name: "long user name", args: words("user add --no-password " + long), wantErr: "128"},
		{name: "user name that is not UTF-8", args: append(words("user add --no-password"), "caf\xe9"), wantErr: "UTF-8"},
		{
			name:    "policy with a bad writer",
			args:    words("policy set web --create --attributes-write everybody"),
			wantErr: "bearer",
		},
		{
			name: "policy with a bad name", args: append(words("policy set --create --idle-timeout 5m"),
				"a b"), wantErr: "policy",
		},
		{
			name:    "window above the idle timeout",
			args:    words("policy set web --create --idle-timeout 1s --touch-window 20s"),
			wantErr: "touch_window",
		},
		{name: "invalid peer address", args: words("cluster add nowhere"), wantErr: "host:port"},
		{name: "list by a bad policy name", args: append(words("session list --policy"), "a b"), wantErr: "policy"},
	}
}

// withKey adds a well-formed key, so that only the rest of the line is invalid.
func withKey(line string) []string {
	return slices.Concat(words(line), []string{"--session-key", wellFormedKey})
}

// wellFormedKey has a valid checksum but no session: 32 zero bytes.
const wellFormedKey = "hs_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAACKkTaq"

// utf16le encodes text as some editors save it.
func utf16le(text string) string {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return string(out)
}
