package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestStorage_RedisDefaults(t *testing.T) {
	t.Parallel()
	c, err := load(t, "storage: {type: redis}", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := c.Redis
	if r.Address != "localhost:6379" || r.TLS != nil || r.Database != 0 || r.Prefix != "hydrastore" ||
		r.Timeout != time.Second ||
		r.DialTimeout != time.Second ||
		r.MaxConnections != 64 ||
		r.WaitReplicas != 0 {
		t.Errorf("got %+v", r)
	}
	if c.DynamoDB.Table != "" {
		t.Errorf("settings of DynamoDB are there too: %+v", c.DynamoDB)
	}
}

func TestStorage_RedisSettings(t *testing.T) {
	t.Parallel()
	password := write(t, "password", "a secret\n")
	c, err := load(t, `
storage:
  type: redis
  host: "::1"
  port: 6380
  user: hydrastore
  password_file: `+password+`
  database: 3
  options: {ssl: true}
  call_timeout: 250ms
  wait_replicas: 2
`, []string{"HYDRASTORE_STORAGE_PREFIX=shop"}, map[string]string{"storage.max_connections": "9"})
	if err != nil {
		t.Fatal(err)
	}
	r := c.Redis
	if r.Address != "[::1]:6380" || r.User != "hydrastore" || r.Password != "a secret" || r.Database != 3 ||
		r.Prefix != "shop" ||
		r.MaxConnections != 9 ||
		r.Timeout != 250*time.Millisecond ||
		r.WaitReplicas != 2 {
		t.Errorf("got %+v", r)
	}
	if r.TLS == nil || r.TLS.InsecureSkipVerify || r.TLS.MinVersion == 0 {
		t.Errorf("TLS: got %+v, want certificates verified", r.TLS)
	}
	c, err = load(
		t,
		"storage: {type: redis, sentinel: {master: m, addresses: ['a:26379', 'b:26379'], password: p}, options: {ssl: "+
			"true, ssl_verify: false}}",
		nil,
		nil,
	)
	if err != nil {
		t.Fatal(err)
	}
	if s := c.Redis.Sentinel; s.Master != "m" || len(s.Addresses) != 2 || s.Password != "p" || c.Redis.Address != "" ||
		!c.Redis.TLS.InsecureSkipVerify {
		t.Errorf("got %+v", c.Redis)
	}
	c, err = load(t, "storage: {type: redis, cluster: ['a:6379', 'b:6379']}", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Redis.Cluster) != 2 || c.Redis.Address != "" {
		t.Errorf("got %+v", c.Redis)
	}
}

func TestStorage_DynamoDBSettings(t *testing.T) {
	t.Parallel()
	c, err := load(
		t,
		"storage: {type: dynamodb, aws_region_name: eu-west-1, aws_access_key: k, endpoint: 'https://db.example'}",
		[]string{"HYDRASTORE_STORAGE_AWS_SECRET_KEY=hidden-word"},
		nil,
	)
	if err != nil {
		t.Fatal(err)
	}
	if d := c.DynamoDB; d.Table != "tokens" || d.Region != "eu-west-1" || d.AccessKey != "k" ||
		d.SecretKey != "hidden-word" ||
		d.Endpoint != "https://db.example" ||
		d.Timeout != time.Second {
		t.Errorf("got %+v", d)
	}
	c, err = load(t, "storage: {type: dynamodb, table: session_tokens, profile_name: prod}", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if d := c.DynamoDB; d.Table != "session_tokens" || d.Profile != "prod" {
		t.Errorf("got %+v", d)
	}
}

// An external storage backend supports the same settings as a Raft cluster.
func TestStorage_SupportsAllFeatures(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"redis", "dynamodb"} {
		_, err := load(t, "storage: {type: "+kind+`}
audit: {file: x}
limits: {max_stale: 3s}
policies: {web: {max_sessions: 5, max_sessions_per_address: 2, attributes: local}}
`, nil, nil)
		if err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// Each error names the setting to fix and contains no secret.
func TestStorage_Errors(t *testing.T) {
	t.Parallel()
	empty := write(t, "empty", "\n")
	for _, c := range []struct{ name, yaml, want string }{
		{"Redis's words for raft", "storage: {host: x}", "storage.host: has no effect while storage.type is raft"},
		{"DynamoDB's words for Redis", "storage: {type: redis, table: tokens}",
			"storage.table: has no effect while storage.type is redis"},
		{"Redis's words for DynamoDB", "storage: {type: dynamodb, connect_timeout: 2s}",
			"storage.connect_timeout: has no effect while storage.type is dynamodb"},
		{"call timeout without a remote backend", "storage: {type: local, call_timeout: 2s}",
			"storage.call_timeout: has no effect while storage.type is local"},
		{"audit of a leader without one", "storage: {type: redis}\naudit: {file: x, nodes: leader}",
			"audit.nodes: no server leads while"},
		{"peers without a cluster", "storage: {type: redis}\npeer: {listen: ':1'}",
			"peer.listen: has no effect while storage.type is redis"},
		{"host with a port", "storage: {type: redis, host: 'a:6379'}",
			"storage.host: the name or address of a host is needed here, without the port"},
		{"port", "storage: {type: redis, port: 0}", "storage.port: a number from 1 to 65535"},
		{"host and cluster", "storage: {type: redis, host: a, cluster: ['b:1']}",
			"storage.host: has no effect with storage.cluster"},
		{"cluster and Sentinels", "storage: {type: redis, cluster: ['b:1'], sentinel: {master: m, addresses: ['a:1']}}",
			"one of a host, Sentinels and a cluster"},
		{"cluster without ports", "storage: {type: redis, cluster: [a]}",
			"storage.cluster: the host:port that others dial"},
		{"Sentinels without a master", "storage: {type: redis, sentinel: {addresses: ['a:1']}}",
			"storage.sentinel.master: the Sentinels need the name"},
		{"master without Sentinels", "storage: {type: redis, sentinel: {master: m}}",
			"storage.sentinel.addresses: the master's name needs"},
		{"database of a cluster", "storage: {type: redis, database: 1, cluster: ['a:1']}",
			"storage.database: must be 0 in a Redis Cluster"},
		{"user without password", "storage: {type: redis, user: u}", "storage.user: a user needs a password"},
		{"prefix", "storage: {type: redis, prefix: 'a{b}'}", "storage.prefix: a prefix has at most 64 bytes"},
		{"password twice", "storage: {type: redis, password: hidden-word, password_file: /none}",
			"storage.password_file: storage.password is set too"},
		{"no password file", "storage: {type: redis, password_file: /none}",
			"storage.password_file: /none cannot be read"},
		{"empty password file", "storage: {type: redis, password_file: " + empty + "}", "holds no password"},
		{"authorities without TLS", "storage: {type: redis, options: {ssl_ca_file: /none}}",
			"storage.options.ssl_ca_file: has no effect without storage.options.ssl"},
		{"verification without TLS", "storage: {type: redis, options: {ssl_verify: false}}",
			"storage.options.ssl_verify: has no effect without"},
		{"no authorities", "storage: {type: redis, options: {ssl: true, ssl_ca_file: " + empty + "}}",
			"holds no PEM certificate"},
		{"replicas below none", "storage: {type: redis, wait_replicas: -1}",
			"storage.wait_replicas: a number from 0 to 16 is needed here, this is -1"},
		{"too many replicas", "storage: {type: redis, wait_replicas: 17}",
			"storage.wait_replicas: a number from 0 to 16 is needed here, this is 17"},
		{"replicas of no number", "storage: {type: redis, wait_replicas: most}",
			"storage.wait_replicas: a whole number is needed here"},
		{"replicas of DynamoDB", "storage: {type: dynamodb, wait_replicas: 1}",
			"storage.wait_replicas: has no effect while storage.type is dynamodb"},
		{"call timeout", "storage: {type: redis, call_timeout: 1ms}",
			"storage.call_timeout: a duration from 10ms to 1m0s"},
		{"connections", "storage: {type: dynamodb, max_connections: 0}",
			"storage.max_connections: a number from 1 to 10000"},
		{"table", "storage: {type: dynamodb, table: t}", "storage.table: a table's name has 3 to 255"},
		{"half a key", "storage: {type: dynamodb, aws_secret_key: hidden-word}",
			"storage.aws_access_key: an access key and its secret key go together"},
		{"profile and key", "storage: {type: dynamodb, profile_name: p, aws_access_key: k, aws_secret_key: hidden-word}",
			"storage.profile_name: a profile or an access key"},
		{"endpoint", "storage: {type: dynamodb, endpoint: 'db:8000'}", "storage.endpoint: a URL is needed here"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			_, err := load(t, c.yaml, nil, nil)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want in it: %s", err, c.want)
			}
			if err != nil && strings.Contains(err.Error(), "hidden-word") {
				t.Errorf("the error reveals a secret: %v", err)
			}
		})
	}
}
