package config

import (
	"cmp"
	"log/slog"
	"slices"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamoconfig"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/session"
)

// Config is the configuration of a server. Load returns it complete and valid. Settings are stored directly in the
// configuration of the package that uses them; the server adds loggers, registries and callbacks. It contains secrets:
// never print it.
type Config struct {
	node.Config

	API         API
	Protocols   Protocols
	OIDC        idp.Config
	Log         Log
	Directories []auth.DirectoryConfig // LDAP directories, in the order in which they are queried

	Backend   string              // storage.type: one of the Backend constants
	LocalPath string              // storage.path; if set, it is also Cluster.Dir
	Redis     redis.Config        // zero unless Backend is BackendRedis
	DynamoDB  dynamoconfig.Config // zero unless Backend is BackendDynamoDB

	Warnings Problems // settings that work but are unsafe

	implied []string // names of the policies that the operator did not configure
}

// ConfiguredPolicies returns the policies that the operator configured, sorted by name.
func (c Config) ConfiguredPolicies() []session.Policy {
	implied := func(p session.Policy) bool { return slices.Contains(c.implied, p.Name) }
	return slices.DeleteFunc(slices.Clone(c.Policies), implied)
}

const (
	maxMemory int64 = 1 << 46
	maxDisk   int64 = 1 << 50
)

// MemoryLimit returns the bytes of memory that the node may use: limits.memory, or else the smaller of the cgroup limit
// and the physical memory. It assumes 1 GiB where the operating system reports neither.
func (c Config) MemoryLimit() int64 {
	if c.MemoryBytes != 0 {
		return c.MemoryBytes
	}
	var smallest uint64
	for _, detect := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
		if bytes, err := detect(); err == nil && bytes > 0 {
			smallest = min(cmp.Or(smallest, uint64(maxMemory)), bytes)
		}
	}
	return int64(cmp.Or(smallest, 1<<30))
}

// API configures the HTTP server.
type API struct {
	api.Config

	Listen      string // host:port
	AdminListen string // host:port; "" = none
	Pages       pages.Config
	Console     bool
}

// ServesLoginPages reports whether the node serves the login pages.
func (a API) ServesLoginPages() bool { return a.CookieName != "" && a.Pages.Prefix != "" }

// RedisPort is the conventional port of the Redis protocol.
const RedisPort = 8703

// Protocols configures the protocols other than REST.
type Protocols struct {
	FairCom                bool
	FairComDefaults        faircom.SessionDefaults
	LiveJournal            bool
	LiveJournalMaxUserName int // bytes
	NetX                   bool
	NetXPath               string
	RedisListen            string // host:port; "" = disabled
	RedisAllowUnencrypted  bool   // the Redis port is served even without encryption at rest
	RedisAdvertise         string // host:port that the Sentinel gives to clients; "" = the bound address
	SentinelListen         string // host:port; "" = disabled. Cluster.SentinelAddress is the advertised address.
	SentinelMasterName     string
	SentinelMaxConnections int
}

// Log configures logging to standard error.
type Log struct {
	Level    slog.Level
	Format   string // json or text
	Requests bool   // log every request, not only failed ones
}
