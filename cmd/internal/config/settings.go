package config

import (
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/backchannel"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/session"
)

// Setting is one row of the table: a key of the file with everything that is derived from it.
type Setting struct {
	Key     string // as in the file: section.name
	Default string // as one would write it; "" = empty, absent or derived, as Help says
	Help    string // one or two sentences: meaning, unit, and what it costs
	Secret  bool   // never a flag, so that it stays out of the process list, and never in an error
	// SecretFile marks the path of a file with a secret, which not everybody should be able to read.
	SecretFile bool

	field func(*Config) any // where it goes: *string, *int, *bool, *time.Duration, *Size, *[]string or *[]session.Policy
}

// Env is the setting's name in the environment.
func (s Setting) Env() string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(s.Key, ".", "_"))
}

// Flag is the setting's flag without the dashes; "" for secrets.
func (s Setting) Flag() string {
	if s.Secret {
		return ""
	}
	return strings.ToLower(strings.NewReplacer(".", "-", "_", "-").Replace(s.Key))
}

// Type names what the setting takes.
func (s Setting) Type() string {
	switch s.field(new(Config)).(type) {
	case *int:
		return "number"
	case *bool:
		return "true or false"
	case *time.Duration:
		return "duration"
	case *Size:
		return "size"
	case *[]string:
		return "list"
	case *[]session.Policy:
		return "policies"
	case *[]backchannel.Issuer:
		return "providers"
	}
	return "text"
}

// EnvPrefix begins every variable of Hydrastore.
const EnvPrefix = "HYDRASTORE_"

// Settings returns the table, in the order of the reference page.
func Settings() []Setting {
	groups := [][]Setting{
		nodeSettings(),
		encryptionSettings(),
		apiSettings(),
		peerSettings(),
		gossipSettings(),
		clusterSettings(),
		authenticatorSettings(),
		throttleSettings(),
		otherSettings(),
		protocolSettings(),
		oidcSettings(),
		seedSettings(),
		redisSettings(),
		dynamodbSettings(),
		callSettings(),
	}
	var all []Setting
	for _, g := range groups {
		all = append(all, g...)
	}
	return all
}

func nodeSettings() []Setting {
	return []Setting{
		{Key: "node.name", Help: "A name for people, in logs and lists. Default: the host's name.",
			field: func(c *Config) any { return &c.Node.Name }},
		{
			Key:     "node.data_dir",
			Default: "data",
			Help:    "Folder of the log, the snapshots and the node's identity. One node, one folder.",
			field:   func(c *Config) any { return &c.Node.DataDir },
		},
		{
			Key:     "node.log_store",
			Default: "boltdb",
			Help: "How the log is kept: `boltdb`, or `wal` (segment files, less fsync, younger code). Chosen once for a " +
				"data folder.",
			field: func(c *Config) any { return &c.Node.LogStore },
		},
	}
}

func apiSettings() []Setting {
	return []Setting{
		{Key: "api.listen", Default: "127.0.0.1:8700", Help: "Where HTTP is served.",
			field: func(c *Config) any { return &c.API.Listen }},
		{
			Key: "api.advertise",
			Help: "host:port under which clients reach this node's API, shown by `cluster members`. Default: `api.listen`, " +
				"or the host of `peer.advertise` when that is all addresses.",
			field: func(c *Config) any { return &c.API.Advertise },
		},
		{
			Key: "api.socket",
			Help: "Unix socket for operator commands on this machine, mode 0600. Who can open it is an admin. Default: " +
				"`operator.sock` in the data folder.",
			field: func(c *Config) any { return &c.API.Socket },
		},
		{
			Key: "api.tls.cert_file",
			Help: "PEM certificate of the API, with its intermediates. Read again when it changes. Without it session keys " +
				"travel in the clear: put a TLS load balancer in front.",
			field: func(c *Config) any { return &c.API.TLS.CertFile },
		},
		{Key: "api.tls.key_file", SecretFile: true, Help: "PEM private key of that certificate.",
			field: func(c *Config) any { return &c.API.TLS.KeyFile }},
		{
			Key: keyTrustedProxies,
			Help: "Addresses of load balancers, or their networks, whose `X-Forwarded-For` is believed, such as " +
				"`10.0.0.0/8`. Behind one that is missing here, all clients count as one: wrong passwords of one lock out all. " +
				"Default: none.",
			field: func(c *Config) any { return &c.API.trustedProxies },
		},
		{
			Key:     "api.proxy_protocol",
			Default: "false",
			Help: "Connections from `api.trusted_proxies` must begin with a PROXY protocol header, version 2 (HAProxy: " +
				"`send-proxy-v2`), which names the client. Others may not.",
			field: func(c *Config) any { return &c.API.ProxyProtocol },
		},
		{
			Key:     "api.drain_delay",
			Default: "2s",
			Help: "How long after SIGTERM `/readyz` says no before connections are closed. At least the load balancer's " +
				"check interval times its `fall`.",
			field: func(c *Config) any { return &c.API.DrainDelay },
		},
		{
			Key:     "api.max_connections",
			Default: "16384",
			Help: "Open HTTP connections. A new one takes the place of the one that has been idle longest. A node takes " +
				"fewer where it may not open as many files or has less than 256 KiB of memory for each, and logs that.",
			field: func(c *Config) any { return &c.API.MaxConnections },
		},
		{
			Key:     "api.max_connections_per_network",
			Default: "4096",
			Help: "How many of them one network may have (IPv4 /24, IPv6 /48), so that no client takes them all. " +
				"Addresses in `api.trusted_proxies` have no such limit. 0: no such limit.",
			field: func(c *Config) any { return &c.API.MaxConnectionsPerNetwork },
		},
		{
			Key: keyCookieName,
			Help: "Also take session keys from the cookie of this name, to which `__Host-` is put in front. Default: no " +
				"cookies.",
			field: func(c *Config) any { return &c.API.CookieName },
		},
		{
			Key:     "api.cookie.device_max_age",
			Default: "5m",
			Help: "How long the cookie of a device-bound session lives; then its browser proves itself, and gets the next. " +
				"From 1s to 30m. Browsers sign some six times in nine minutes: with less than 5m users may be logged out.",
			field: func(c *Config) any { return &c.API.DeviceCookie },
		},
		{
			Key:     keyPagesPrefix,
			Default: pages.DefaultPrefix,
			Help: "Where the pages `login`, `logout` and `devices` stand, which browsers show. They need " +
				"`api.cookie.name`. Empty: no pages. See [protect a site](protect-a-site.md).",
			field: func(c *Config) any { return &c.API.Pages.Prefix },
		},
		{
			Key: keyPagesFolder,
			Help: "Folder with pages of your own. Each file replaces the one of the same name in `api/pages/templates`: " +
				"`style.css` alone changes colours and fonts.",
			field: func(c *Config) any { return &c.API.Pages.Folder },
		},
		{
			Key:     keyConsole,
			Default: "false",
			Help: "Show admins who is logged in, and more, at `/console` of `api.listen`: see [The console](console.md). Whoever " +
				"reaches the API can open its log-in page then. `hydrastore dev` has it on.",
			field: func(c *Config) any { return &c.API.Console },
		},
	}
}

func peerSettings() []Setting {
	return []Setting{
		{
			Key:     "peer.listen",
			Default: "127.0.0.1:8701",
			Help:    "Where other nodes connect: Raft and calls between nodes (TCP).",
			field:   func(c *Config) any { return &c.Peer.Listen },
		},
		{
			Key:   "peer.advertise",
			Help:  "host:port under which other nodes reach it. Default: `peer.listen`; needed when that is all addresses.",
			field: func(c *Config) any { return &c.Peer.Advertise },
		},
		{
			Key: "peer.tls.ca_file",
			Help: "PEM certificates that sign the nodes' certificates. With the three `peer.tls` files nodes prove " +
				"themselves by certificates, else by the gossip key. Their traffic is encrypted in both cases.",
			field: func(c *Config) any { return &c.Peer.TLS.CAFile },
		},
		{Key: "peer.tls.cert_file", Help: "PEM certificate of this node; a SAN must be `node.` and `cluster.name`.",
			field: func(c *Config) any { return &c.Peer.TLS.CertFile }},
		{Key: "peer.tls.key_file", SecretFile: true, Help: "PEM private key of that certificate.",
			field: func(c *Config) any { return &c.Peer.TLS.KeyFile }},
	}
}

func gossipSettings() []Setting {
	return []Setting{
		{Key: "gossip.listen", Default: "127.0.0.1:8702", Help: "Where failure detection listens (UDP and TCP).",
			field: func(c *Config) any { return &c.Gossip.Listen }},
		{
			Key: "gossip.advertise",
			Help: "host:port under which others reach it. Default: `gossip.listen`, or the host of `peer.advertise` when " +
				"that is all addresses.",
			field: func(c *Config) any { return &c.Gossip.Advertise },
		},
		{
			Key:    "gossip.keys",
			Secret: true,
			Help: "Keys that the nodes of a cluster share; `hydrastore cluster key` makes one. The first encrypts gossip, " +
				"all decrypt it. Without `peer.tls` nodes also prove it to each other. Default: the file `gossip.keys` in the " +
				"data folder, where a node that is alone draws its own.",
			field: func(c *Config) any { return &c.Gossip.keys },
		},
		{Key: "gossip.keys_file", SecretFile: true, Help: "File with those keys, one a line, in place of `gossip.keys`.",
			field: func(c *Config) any { return &c.Gossip.keysFile }},
	}
}

func clusterSettings() []Setting {
	return []Setting{
		{Key: "cluster.name", Default: "hydrastore", Help: "Name that the nodes' certificates carry. Equal on all nodes.",
			field: func(c *Config) any { return &c.Cluster.Name }},
		{
			Key:   "cluster.join",
			Help:  "Peer addresses (host:port) of the other nodes, or some of them. This node's own address may be among them.",
			field: func(c *Config) any { return &c.Cluster.Join },
		},
		{
			Key:     "cluster.bootstrap_expect",
			Default: "",
			Help: "How many servers form a new cluster together, once. 0: never form one, only join. Default: 1 without " +
				"`cluster.join`; with it, you must set this. Equal on all first nodes.",
			field: func(c *Config) any { return &c.Cluster.BootstrapExpect },
		},
		{
			Key:     "cluster.dead_after",
			Default: "72h",
			Help:    "A server that has been gone that long is removed while a majority stays. 0: never.",
			field:   func(c *Config) any { return &c.Cluster.DeadAfter },
		},
		{
			Key:     "cluster.heartbeat_timeout",
			Default: "500ms",
			Help: "Silence of the leader after which others vote. Lower: faster failover (500ms gives a new leader in 1.3 " +
				"s at p95, 1s in 2.7 s). Higher: bears slower disks and networks without needless elections. Equal on all nodes.",
			field: func(c *Config) any { return &c.Cluster.HeartbeatTimeout },
		},
	}
}

func throttleSettings() []Setting {
	return []Setting{
		{
			Key:     "throttle.window",
			Default: "5m",
			Help: "Time over which attempts to log in with a password come back, evenly. Wrong passwords are counted at " +
				"all nodes together; right ones are not. Longer is harder on guessers, and on people who have forgotten theirs.",
			field: func(c *Config) any { return &c.Throttle.Window },
		},
		{
			Key:     "throttle.per_user",
			Default: "10",
			Help: "Wrong passwords in a window for one user from one address (IPv6: one /64); then 429 until the next " +
				"attempt has come back (here: 30 s). All addresses of one IPv4 /24 or IPv6 /48 have three times as many " +
				"together. 0: no such limit.",
			field: func(c *Config) any { return &c.Throttle.PerUser },
		},
		{
			Key:     "throttle.per_address",
			Default: "100",
			Help: "Wrong passwords in a window from one address, whichever the users. All addresses of one IPv4 /24 or " +
				"IPv6 /48 have three times as many together. Higher where many people share an address, or an application logs " +
				"its users in without naming `client_ip`. 0: no such limit.",
			field: func(c *Config) any { return &c.Throttle.PerAddress },
		},
		{
			Key:     "throttle.per_node",
			Default: "256",
			Help: "Password checks that wait for a processor at this node before some are refused with 503. Networks take " +
				"turns, so that one that floods does not keep others waiting. Half of the places are kept for networks from " +
				"which somebody has logged in within 30 days.",
			field: func(c *Config) any { return &c.Throttle.PerNode },
		},
	}
}

func otherSettings() []Setting {
	return []Setting{
		{
			Key:     "limits.request_timeout",
			Default: "5s",
			Help:    "How long a request may wait, a change of leader included, before it answers 503 or 504.",
			field:   func(c *Config) any { return &c.Limits.RequestTimeout },
		},
		{Key: "limits.max_stale", Default: "5s", Help: "How old the data of a read with `consistency=local` may be.",
			field: func(c *Config) any { return &c.Limits.MaxStale }},
		{
			Key:     "limits.attribute_kib",
			Default: "4",
			Help: "KiB of one attribute of a session, up to 64. The tokens of identity providers often need more than 4. " +
				"Sealed values have 33 bytes less.",
			field: func(c *Config) any { return &c.Limits.AttributeKiB },
		},
		{
			Key:     "limits.attributes_kib",
			Default: "16",
			Help: "KiB of all attributes of a session, up to 128, and of a user's preferences. Every node holds all " +
				"sessions in memory. The same on all nodes.",
			field: func(c *Config) any { return &c.Limits.AttributesKiB },
		},
		{
			Key:     "limits.application_value",
			Default: "4MiB",
			Help: "The largest value that an application may write over the Redis protocol, up to 4MiB. " +
				"The same on all nodes.",
			field: func(c *Config) any { return &c.Limits.ApplicationValue },
		},
		{
			Key:     keyMemory,
			Default: "0",
			Help: "The memory that this node may use, such as `2GiB`; 0 = its cgroup limit, or else the physical memory. The " +
				"smallest node determines the cluster's budget for data, at most a third of it.",
			field: func(c *Config) any { return &c.Limits.Memory },
		},
		{Key: "log.level", Default: "info", Help: "`debug`, `info`, `warn` or `error`.",
			field: func(c *Config) any { return &c.Log.level }},
		{Key: "log.format", Default: "json", Help: "`json` or `text`, on standard error.",
			field: func(c *Config) any { return &c.Log.Format }},
		{
			Key:     "log.requests",
			Default: "true",
			Help: "One line for every request. `false`: only for those that fail, which costs less under load. " +
				"In JSON these lines are written together, up to 50 ms later; all others at once.",
			field: func(c *Config) any { return &c.Log.Requests },
		},
		{
			Key: "audit.file",
			Help: "Write the audit trail to this file, one JSON object a line; `-` is standard output. Opened again on " +
				"SIGHUP. Default: no trail. See [audit](audit.md).",
			field: func(c *Config) any { return &c.Audit.File },
		},
		{
			Key:     "audit.nodes",
			Default: "all",
			Help: "`all`: every node with an `audit.file` writes every line. `leader`: each line is written once, by the " +
				"node that led when the change was made.",
			field: func(c *Config) any { return &c.Audit.Nodes },
		},
		{
			Key:     "audit.max_mib",
			Default: "0",
			Help: "About how much the trail may take, in MiB. The node starts a new file in time, and deletes the oldest " +
				"of 8. 0: no limit; rotate the file yourself.",
			field: func(c *Config) any { return &c.Audit.MaxMiB },
		},
		{
			Key:     "events.memory_mib",
			Default: "16",
			Help: "MiB of the newest log-ins, log-outs and other [events](events.md) that a node keeps for those who follow " +
				"them. More lets them be away for longer before they must begin anew. 16 hold about 100,000 events.",
			field: func(c *Config) any { return &c.Events.MemoryMiB },
		},
		{
			Key: "webhook.url",
			Help: "Send the [events](events.md#webhooks) to this address: https, or http on the same machine. Equal on all " +
				"nodes; one of them sends at a time. Default: nobody is sent events.",
			field: func(c *Config) any { return &c.Webhook.URL },
		},
		{
			Key:        "webhook.secret_file",
			SecretFile: true,
			Help: "File with the secret that signs them: `whsec_` and base 64 of 24 to 64 random bytes. Two lines are two " +
				"secrets, while the receiver changes from one to the other. Needed with `webhook.url`.",
			field: func(c *Config) any { return &c.Webhook.SecretFile },
		},
		{
			Key:   "webhook.events",
			Help:  "Which events are sent, such as `login` and `session_ended`. Default: all.",
			field: func(c *Config) any { return &c.Webhook.Events },
		},
		{
			Key: "policies",
			Help: "First values of policies, by name; in a variable or flag as one YAML or JSON text. Afterwards they are " +
				"replicated and changed with `hydrastore policy set`. See below.",
			field: func(c *Config) any { return &c.Policies },
		},
	}
}

func protocolSettings() []Setting {
	return []Setting{
		{
			Key: "protocols.faircom",
			Help: "`true`: speak the session actions of FairCom's JSON Admin API at `POST /api`, under the policy " +
				"`faircom`, whose first values are its preset's. See [protocols](protocols/README.md). Default: `false`; in " +
				"`dev` `true`.",
			field: func(c *Config) any { return &c.Protocols.FairCom },
		},
		{
			Key: "protocols.livejournal",
			Help: "`true`: speak LiveJournal's protocol at `POST /interface/flat` and `POST /interface/xmlrpc`, under the " +
				"policies `livejournal-short` and `livejournal-long`, whose first values are their presets'. See " +
				"[protocols](protocols/README.md). Default: `false`; in `dev` `true`.",
			field: func(c *Config) any { return &c.Protocols.LiveJournal },
		},
		{
			Key: "protocols.netx",
			Help: "`true`: speak NetX's JSON-RPC for session keys at `protocols.netx_path`, under the policy `netx`, whose " +
				"first values are its preset's. Default: `false`; in `dev` `true`.",
			field: func(c *Config) any { return &c.Protocols.NetX },
		},
		{
			Key: "protocols.redis.listen",
			Help: "Where the Redis protocol is served, for applications whose session libraries keep sessions in Redis: " +
				"`:8703` for all addresses. It speaks TLS when the API does (`api.tls`). See [applications](applications.md). " +
				"Default: it is off; in `dev` it is on.",
			field: func(c *Config) any { return &c.Protocols.RedisListen },
		},
		{Key: "protocols.netx_path", Default: "/x7/json", Help: "Where that is: the path that NetX's clients are set up for.",
			field: func(c *Config) any { return &c.Protocols.NetXPath }},
	}
}

func seedSettings() []Setting {
	return []Setting{
		{
			Key:     "tokenizer.type",
			Default: "raft",
			Help: "Where sessions live: `raft`, the cluster's own log; `local`, a folder of this one server; `redis`; " +
				"`dynamodb`. See [backends.md](backends.md).",
			field: func(c *Config) any { return &c.Home },
		},
		{Key: "tokenizer.path", Help: "Local: the folder, which one server has at a time. Default: `node.data_dir`.",
			field: func(c *Config) any { return &c.localPath }},
		{Key: "tokenizer.timeout", Help: "First idle timeout of the policy `tokenizer`, in minutes. Its preset has 20.",
			field: func(c *Config) any { return &c.seed.tokenizerTimeout }},
		{
			Key:    "tokenizer.safe_password",
			Secret: true,
			Help: "Password from which the key of sealed attributes is derived; at least 12 bytes, the same on all nodes. " +
				"Kept nowhere: who loses it loses what is sealed. Default: none, and nothing can be sealed.",
			field: func(c *Config) any { return &c.Sealing.SafePassword },
		},
		{
			Key:    "tokenizer.safe_password_previous",
			Secret: true,
			Help:   "Earlier ones, with which values can still be read until `hydrastore cluster reseal` has sealed them anew.",
			field:  func(c *Config) any { return &c.Sealing.Previous },
		},
		{
			Key:     "tokenizer.seal_credentials",
			Default: "true",
			Help: "`true`: the attribute `credentials` of a session under the policy `tokenizer`, of a user with a " +
				"password here, is kept sealed whoever writes it, and refused while there is no `tokenizer.safe_password`. " +
				"`false`: it is an attribute like any other. The same on all nodes. See " +
				"[QueryCommander](protocols/querycommander.md).",
			field: func(c *Config) any { return &c.Sealing.Credentials },
		},
		{
			Key:     keyPersistence,
			Default: "true",
			Help: "`true`: every node accepts every key. `false`: only the node that made a session accepts its key, and " +
				"lists it. The same on all nodes. See [Sessions of one node](backends.md#sessions-of-one-node).",
			field: func(c *Config) any { return &c.sessionPersistence },
		},
		{Key: "user.sessionDuration", Help: "First idle timeout of the policy `netx`, in minutes. Its preset has 30.",
			field: func(c *Config) any { return &c.seed.sessionDuration }},
		{
			Key:   "user.sessionInactivityTimeout",
			Help:  "First inactivity timeout of the policy `netx`, in minutes. 0: none. Its preset has 60.",
			field: func(c *Config) any { return &c.seed.sessionInactivityTimeout },
		},
		{Key: "user.sessionNoTickle", Help: "`true`: under the policy `netx` touches move no timer.",
			field: func(c *Config) any { return &c.seed.sessionNoTickle }},
		{
			Key: "userdata.maxsessionkeyage",
			Help: "First idle timeout of the policy `flowtraq`, in seconds. 0: such keys are not issued, there is no such " +
				"policy.",
			field: func(c *Config) any { return &c.seed.maxSessionKeyAge },
		},
		{
			Key:   "jsonActionApiDefaults.idleConnectionTimeoutSeconds",
			Help:  "First idle timeout of the policy `faircom`, in seconds. Its preset has 3600.",
			field: func(c *Config) any { return &c.seed.idleConnectionTimeout },
		},
		{
			Key:   "jsonActionApiDefaults.enablePermanentJsonApiSessions",
			Help:  "`true`: the policy `faircom` allows permanent sessions.",
			field: func(c *Config) any { return &c.seed.enablePermanent },
		},
		{
			Key:   "jsonActionApiDefaults.maxJsonApiSessions",
			Help:  "First `max_sessions` of the policy `faircom`. 0: no limit. Its preset has 1024.",
			field: func(c *Config) any { return &c.seed.maxSessions },
		},
		{
			Key:   "jsonActionApiDefaults.maxJsonApiSessionsPerIpAddress",
			Help:  "First `max_sessions_per_address` of the policy `faircom`. 0: no limit. Its preset has 50.",
			field: func(c *Config) any { return &c.seed.maxPerAddress },
		},
		{
			Key:   "jsonActionApiDefaults.maxJsonApiSessionsPerUsername",
			Help:  "First `max_sessions_per_user` of the policy `faircom`. 0: no limit. Its preset has 50.",
			field: func(c *Config) any { return &c.seed.maxPerUser },
		},
		{
			Key:     "jsonActionApiDefaults.defaultApi",
			Default: "hub",
			Help: "What sessions of FairCom's API show as `defaultApi` when nobody has said otherwise. Like the " +
				"following: shown, and without effect here.",
			field: func(c *Config) any { return &c.Protocols.FairComDefaults.API },
		},
		{Key: "jsonActionApiDefaults.defaultBinaryFormat", Default: "hex", Help: "The same for `defaultBinaryFormat`.",
			field: func(c *Config) any { return &c.Protocols.FairComDefaults.BinaryFormat }},
		{Key: "jsonActionApiDefaults.defaultDatabaseName", Default: "faircom", Help: "The same for `defaultDatabaseName`.",
			field: func(c *Config) any { return &c.Protocols.FairComDefaults.DatabaseName }},
		{Key: "jsonActionApiDefaults.defaultDebug", Default: "max", Help: "The same for `defaultDebug`.",
			field: func(c *Config) any { return &c.Protocols.FairComDefaults.Debug }},
		{Key: "jsonActionApiDefaults.defaultOwnerName", Default: "admin", Help: "The same for `defaultOwnerName`.",
			field: func(c *Config) any { return &c.Protocols.FairComDefaults.OwnerName }},
		{
			Key:     "jsonActionApiDefaults.defaultResponseOptions.binaryFormat",
			Default: "hex",
			Help:    "The same for `defaultResponseOptions`.",
			field:   func(c *Config) any { return &c.Protocols.FairComDefaults.ResponseOptions.BinaryFormat },
		},
		{Key: "jsonActionApiDefaults.defaultResponseOptions.dataFormat", Default: "objects", Help: "The same.",
			field: func(c *Config) any { return &c.Protocols.FairComDefaults.ResponseOptions.DataFormat }},
		{Key: "jsonActionApiDefaults.defaultResponseOptions.numberFormat", Default: "number", Help: "The same.",
			field: func(c *Config) any { return &c.Protocols.FairComDefaults.ResponseOptions.NumberFormat }},
		{
			Key:     "jsonActionApiDefaults.idleCursorTimeoutSeconds",
			Default: "600",
			Help:    "The same for `idleCursorTimeoutSeconds`.",
			field:   func(c *Config) any { return &c.Protocols.FairComDefaults.IdleCursorTimeoutSeconds },
		},
		{
			Key:     "jsonActionApiDefaults.defaultRetentionPolicy",
			Default: "autoPurge",
			Help:    "The same for `defaultRetentionPolicy`.",
			field:   func(c *Config) any { return &c.Protocols.FairComDefaults.RetentionPolicy },
		},
		{Key: "jsonActionApiDefaults.defaultRetentionUnit", Default: "week", Help: "The same for `defaultRetentionUnit`.",
			field: func(c *Config) any { return &c.Protocols.FairComDefaults.RetentionUnit }},
		{Key: "jsonActionApiDefaults.defaultRetentionPeriod", Default: "4", Help: "The same for `defaultRetentionPeriod`.",
			field: func(c *Config) any { return &c.Protocols.FairComDefaults.RetentionPeriod }},
		{Key: "livejournal.short", Help: "First idle timeout of the policy `livejournal-short`. Its preset has 24h.",
			field: func(c *Config) any { return &c.seed.short }},
		{Key: "livejournal.long", Help: "First idle timeout of the policy `livejournal-long`. Its preset has 720h.",
			field: func(c *Config) any { return &c.seed.long }},
		{
			Key:     "livejournal.maxUserName",
			Default: "15",
			Help:    "The longest user name that LiveJournal's protocol takes, in bytes. Old clients may not take longer ones.",
			field:   func(c *Config) any { return &c.Protocols.LiveJournalMaxUserName },
		},
	}
}
