package config

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamoconfig"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
)

// The storage backends: the values of storage.type.
const (
	BackendRaft     = "raft"
	BackendLocal    = "local"
	BackendRedis    = "redis"
	BackendDynamoDB = "dynamodb"
)

// backendSettings holds the settings of the external backends until validateStorage has chosen one.
type backendSettings struct {
	redis    redis.Config
	host     string
	port     int
	useTLS   bool
	tls      *tls.Config
	dynamodb dynamoconfig.Config

	callTimeout    time.Duration
	maxConnections int
}

// storageSettings returns the settings of the "storage" section. Their aliases are for compatibility with
// QueryCommander, which calls that section "tokenizer".
func (l *loader) storageSettings() []Setting {
	c, s := &l.config, &l.storage
	external := []string{BackendRedis, BackendDynamoDB}
	settings := slices.Concat([]Setting{
		{Key: "storage.type", Default: BackendRaft,
			value: enumParser(BackendRaft, BackendLocal, BackendRedis, BackendDynamoDB).bindTo(&c.Backend),
			Help: "[Storage backend](backends.md): the cluster's Raft log, a directory of a single server, Redis or " +
				"DynamoDB."},
		{Key: "storage.path", backends: []string{BackendLocal},
			value: stringParser().withValidation(checkDir).bindTo(&c.LocalPath),
			Help:  "Local: the directory, which only one server can open at a time. Default: `node.data_dir`."},
		{Key: "storage.call_timeout", Default: "1s", backends: external,
			value: durationRangeParser(10*time.Millisecond, time.Minute).bindTo(&s.callTimeout),
			Help:  "Redis, DynamoDB: timeout of one call. Idempotent calls are retried within `limits.request_timeout`."},
		{Key: "storage.max_connections", Default: "64", backends: external,
			value: intRangeParser(1, 10_000).bindTo(&s.maxConnections),
			Help:  "Redis, DynamoDB: maximum number of connections to one server, and so of concurrent calls."},
	}, s.redisSettings(), s.dynamodbSettings())
	for i := range settings {
		settings[i].Alias = strings.Replace(settings[i].Key, "storage.", "tokenizer.", 1)
	}
	return append(settings, Setting{
		Key: "storage.shared_sessions", Alias: "user.sessionPersistence", Default: "true", value: bindInvertedBool(
			&c.SessionsAtNode),
		Help: "`true`: every node accepts every session key. `false`: only the node that created a session accepts and " +
			"lists it. Must be the same on all nodes. See [backends](backends.md#node-local-sessions).",
	})
}

func (s *backendSettings) redisSettings() []Setting {
	r := &s.redis
	setPassword := func(content string) error {
		if r.Password = strings.TrimSpace(content); r.Password == "" {
			return errors.New("holds no password")
		}
		return nil
	}
	return restrictToStorageBackends([]string{BackendRedis}, []Setting{
		{Key: "storage.host", Default: "localhost", value: stringParser().withValidation(checkHost).bindTo(&s.host),
			Help: "Redis: host name or address, without the port."},
		{Key: "storage.port", Default: "6379", value: intRangeParser(1, 65535).bindTo(&s.port),
			Help: "Redis: port."},
		{Key: "storage.cluster", value: dialAddressesParser().bindTo(&r.Cluster),
			Help: "Redis: host:port of some nodes of a Redis Cluster, instead of `storage.host`."},
		{Key: "storage.sentinel.master", value: stringParser().bindTo(&r.Sentinel.Master),
			Help: "Redis: name of the master that the Sentinels monitor, instead of `storage.host`."},
		{Key: "storage.sentinel.addresses", value: dialAddressesParser().bindTo(&r.Sentinel.Addresses),
			Help: "Redis: host:port of the Sentinels."},
		{Key: "storage.sentinel.user", value: stringParser().bindTo(&r.Sentinel.User),
			Help: "Redis: user name for the Sentinels. Default: their default user."},
		{Key: "storage.sentinel.password", Secret: true, value: stringParser().bindTo(&r.Sentinel.Password),
			Help: "Redis: password for the Sentinels."},
		{Key: "storage.user", value: stringParser().bindTo(&r.User),
			Help: "Redis: user name. Default: the default user."},
		{Key: "storage.password", Secret: true, value: stringParser().bindTo(&r.Password),
			Help: "Redis: password."},
		{Key: "storage.password_file", SecretFile: true, excludes: "storage.password",
			value: bindFileContent(maxPasswordFile, setPassword),
			Help:  "Redis: file with the password, instead of `storage.password`."},
		{Key: "storage.database", Default: "0", value: intParser().bindTo(&r.Database),
			Help: "Redis: database number; must be 0 with Redis Cluster."},
		{Key: "storage.prefix", Default: "hydrastore", value: stringParser().bindTo(&r.Prefix),
			Help: "Redis: prefix of all keys, so that several products can share a server."},
		{Key: "storage.options.ssl", Default: "false", value: boolParser().bindTo(&s.useTLS),
			Help: "Redis: use TLS, also for the Sentinels. The certificate must be signed by a trusted CA and match the host."},
		{Key: "storage.options.ssl_ca_file", requires: "storage.options.ssl", value: bindCAFile(&s.tls.RootCAs),
			Help: "Redis: PEM certificates of the trusted CAs. Default: the system's CAs."},
		{Key: "storage.options.ssl_verify", Default: "true", requires: "storage.options.ssl",
			value: bindInvertedBool(&s.tls.InsecureSkipVerify),
			Help: "Redis: verify the certificate. With `false`, an attacker on the network can read and modify every " +
				"session; the node logs a warning at startup."},
		{Key: "storage.wait_replicas", Default: "0", value: intParser().bindTo(&r.WaitReplicas),
			Help: "Redis: number of replicas (per master) that must have the data of a write or read before the node " +
				"responds. With fewer replicas online, requests fail. 0: a [failover](backends.md#failover) can lose " +
				"acknowledged writes."},
		{Key: "storage.connect_timeout", Default: "1s",
			value: durationRangeParser(10*time.Millisecond, time.Minute).bindTo(&r.DialTimeout),
			Help:  "Redis: timeout for opening a connection."},
	})
}

func (s *backendSettings) dynamodbSettings() []Setting {
	d := &s.dynamodb
	return restrictToStorageBackends([]string{BackendDynamoDB}, []Setting{
		{Key: "storage.table", Default: "tokens", value: stringParser().bindTo(&d.Table),
			Help: "DynamoDB: table name; `hydrastore backend create-table` creates the table. Its only key is the " +
				"partition key `username`, a string."},
		{Key: "storage.aws_region_name", value: stringParser().bindTo(&d.Region),
			Help: "DynamoDB: region. Default: from the AWS variables and configuration files."},
		{Key: "storage.profile_name", value: stringParser().bindTo(&d.Profile),
			Help: "DynamoDB: AWS profile. Default: from the AWS variables and configuration files, or the instance role."},
		{Key: "storage.aws_access_key", value: stringParser().bindTo(&d.AccessKey),
			Help: "DynamoDB: access key ID, if there is no role or profile."},
		{Key: "storage.aws_secret_key", Secret: true, value: stringParser().bindTo(&d.SecretKey),
			Help: "DynamoDB: secret access key."},
		{Key: "storage.endpoint", value: stringParser().bindTo(&d.Endpoint),
			Help: "DynamoDB: URL of a custom endpoint, such as a VPC endpoint. Default: the region's endpoint."},
	})
}

func checkHost(host string) error {
	if host == "" || strings.ContainsAny(host, " /[]") || strings.Count(host, ":") == 1 {
		return valueError{"the name or address of a host is needed here, without the port,", host}
	}
	return nil
}

// validateStorage completes the configuration of the backend that storage.type selects.
func (l *loader) validateStorage() {
	c, s := &l.config, &l.storage
	switch c.Backend {
	case BackendRedis:
		c.Redis = s.redis
		c.Redis.Timeout = s.callTimeout
		c.Redis.MaxConnections = s.maxConnections
		c.Redis.Address = l.redisAddress()
		if s.useTLS {
			c.Redis.TLS = s.tls
		}
		l.addFieldError("storage.", c.Redis.Validate())
	case BackendDynamoDB:
		c.DynamoDB = s.dynamodb
		c.DynamoDB.Timeout, c.DynamoDB.MaxConnections = s.callTimeout, s.maxConnections
		l.addFieldError("storage.", c.DynamoDB.Validate())
	default:
		return
	}
	if c.Audit.Nodes == "leader" {
		l.addProblem("audit.nodes",
			"no server leads while storage.type is %s: write all, and one server's file has everything",
			c.Backend)
	}
}

// redisAddress returns the address of a single Redis server, or "" with Redis Cluster or Sentinel.
func (l *loader) redisAddress() string {
	alternatives := []string{"storage.cluster", "storage.sentinel.master", "storage.sentinel.addresses"}
	i := slices.IndexFunc(alternatives, l.hasNonZeroSetting)
	if i < 0 {
		return net.JoinHostPort(l.storage.host, strconv.Itoa(l.storage.port))
	}
	for _, key := range []string{"storage.host", "storage.port"} {
		if l.isExplicitlySet(key) {
			l.addProblem(key, "has no effect with %s: remove one of them", alternatives[i])
		}
	}
	return ""
}
