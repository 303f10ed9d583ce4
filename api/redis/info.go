package redis

import (
	"cmp"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// infoCommands describe the server. To a client every node is a standalone primary without Redis replicas, whose
// latency monitor is disabled.
func infoCommands() []commandSpec {
	none := constantReply(keyspace.Array())
	noCluster := constantReply(keyspace.ErrorReply(keyspace.Error("ERR This instance has cluster support disabled")))
	return []commandSpec{
		{name: "info", arity: -1, flags: buildsReport, run: (*conn).handleInfo},
		{
			name: "role", arity: 1, run: constantReply(
				keyspace.Array(keyspace.Bulk("master"), keyspace.Int(0), keyspace.Array())),
		},
		{name: "wait", arity: 3, run: (*conn).handleWait},
		{name: "cluster", arity: -2, run: noCluster},
		{name: "readonly", arity: 1, run: noCluster},
		{name: "readwrite", arity: 1, run: noCluster},
		{name: "latency", arity: -2},
		{name: "latency|histogram", arity: -2, run: constantReply(keyspace.Map())},
		{name: "latency|latest", arity: 2, run: none},
		{name: "module", arity: -2},
		{name: "module|list", arity: 2, run: none},
		{name: "monitor", arity: 1, flags: notInMulti, run: (*conn).handleMonitor},
	}
}

// handleWait implements WAIT. It never blocks, because every acknowledged write is already replicated to a quorum.
func (c *conn) handleWait(r request) (keyspace.Reply, error) {
	_, replicasErr := keyspace.ParseInt(r.args[0])
	timeout, err := keyspace.ParseInt(r.args[1])
	if err != nil {
		err = keyspace.Error("ERR timeout is not an integer or out of range")
	} else if timeout < 0 {
		err = keyspace.Error("ERR timeout is negative")
	}
	return keyspace.Int(0), cmp.Or(replicasErr, err)
}

type infoSection struct {
	title  string
	fields []any // alternating names and values
}

// commandStatsTitle is the title of the only section that INFO omits by default.
const commandStatsTitle = "Commandstats"

// handleInfo needs no quorum, because libraries send it when they connect.
func (c *conn) handleInfo(r request) (keyspace.Reply, error) {
	wanted := r.args
	if len(wanted) == 0 {
		wanted = []string{"default"}
	}
	var sections []string
	for _, section := range c.infoSections() {
		selectors := []string{resp.LowerName(section.title), "all", "everything"}
		if section.title != commandStatsTitle {
			selectors = append(selectors, "default")
		}
		selects := func(arg string) bool { return slices.Contains(selectors, resp.LowerName(arg)) }
		if !slices.ContainsFunc(wanted, selects) {
			continue
		}
		text := []byte("# " + section.title + "\r\n")
		for field := range slices.Chunk(section.fields, 2) {
			text = fmt.Appendf(text, "%v:%v\r\n", field[0], field[1])
		}
		sections = append(sections, string(text))
	}
	return verbatimReply(strings.Join(sections, "\r\n")), nil
}

// infoSections returns the sections of INFO: the application's cluster-wide memory and key counts, and its clients and
// commands at this node.
func (c *conn) infoSections() []infoSection {
	app := c.keyspace.Application()
	uptime := int64(time.Since(c.server.startedAt).Seconds())
	_, port, _ := net.SplitHostPort(c.transport.raw.LocalAddr().String())
	var evicted int64
	for _, incident := range app.Usage.Incidents {
		if incident.Kind == session.IncidentEvicted {
			evicted += incident.Count
		}
	}
	var databases []any
	for db, usage := range app.Usage.Databases {
		if usage.Keys > 0 { // parsers require avg_ttl, for which 0 means unknown
			counts := fmt.Sprintf("keys=%d,expires=%d,avg_ttl=0", usage.Keys, usage.Expiring)
			databases = append(databases, "db"+strconv.Itoa(db), counts)
		}
	}
	return []infoSection{
		{"Server", []any{
			"redis_version", resp.RedisVersion, "server_name", "hydrastore", "redis_mode", "standalone",
			"os", runtime.GOOS, // without it Redisson assumes Windows, and misreads the lengths from struct.pack
			"arch_bits", strconv.IntSize, "tcp_port", port, "uptime_in_seconds", uptime, "uptime_in_days", uptime / 86400,
		}},
		{"Clients", []any{
			"connected_clients", c.app.connectionCount(), "maxclients", c.server.config.MaxConnections,
			"blocked_clients", c.app.blocked.Load(),
		}},
		{"Memory", []any{
			"used_memory", app.Usage.MemoryBytes, "used_memory_human", humanBytes(app.Usage.MemoryBytes),
			"maxmemory", app.Usage.QuotaBytes, "maxmemory_human", humanBytes(app.Usage.QuotaBytes),
			"maxmemory_policy", maxmemoryPolicy(app), "hydrastore_eviction", cmp.Or(app.Eviction, session.EvictAnonymous),
			"hydrastore_used_memory_plain_keys", app.Usage.PlainKeyBytes,
			"hydrastore_maxmemory_plain_keys", app.Usage.PlainKeyQuotaBytes,
		}},
		{"Persistence", []any{"loading", 0}},
		{"Stats", []any{
			"total_connections_received", c.app.logins.Load(), "total_commands_processed", c.app.commands.Load(),
			"evicted_keys", evicted, "hydrastore_sessions", app.Sessions,
		}},
		{"Replication", []any{"role", "master", "connected_slaves", 0}},
		{commandStatsTitle, c.app.stats.infoFields()},
		{"Cluster", []any{"cluster_enabled", 0}},
		{"Keyspace", databases},
	}
}

// maxmemoryPolicy returns the Redis policy that is closest to what the application can lose at its quota. Job queues
// read it to verify that nothing is evicted.
func maxmemoryPolicy(app session.Application) string {
	switch {
	case app.Eviction == session.EvictVolatileTTL || app.Eviction == session.EvictNothing:
		return string(app.Eviction)
	case app.Usage.UsersRecognised:
		return "volatile-lru"
	}
	return string(session.EvictNothing) // no session is known to be anonymous
}

func humanBytes(n int64) string {
	for i, unit := range "TGMK" {
		if size := int64(1) << (40 - 10*i); n >= size {
			return fmt.Sprintf("%.2f%c", float64(n)/float64(size), unit)
		}
	}
	return fmt.Sprintf("%dB", n)
}
