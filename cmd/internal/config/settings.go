package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/api/redis/sentinel"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/passwordpolicy"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/webhook"
	"github.com/hydrastore/hydrastore/session"
)

const (
	maxMembers           = 9        // maximum number of servers in the join list and in a new cluster
	maxKeysFile          = 64 << 10 // bytes
	maxDenyFile          = 16 << 20 // bytes
	maxMinPasswordLength = 64       // characters; ASVS 5.0, 6.2.9 requires that so many are allowed
	maxPasswordFile      = 4 << 10  // bytes
	maxGossipKeys        = 16

	maxAuditBytes int64 = 1 << 46
)

var (
	namePattern   = regexp.MustCompile(`^[A-Za-z0-9._-]{1,63}$`) // the length of a DNS label
	cookiePattern = regexp.MustCompile(`^(__Host-)?[A-Za-z0-9_-]{1,64}$`)
)

func (l *loader) nodeSettings() []Setting {
	c := &l.config.Cluster
	return []Setting{
		{Key: "node.name", value: stringParser().bindTo(&c.Name),
			Help: "Name of the node in logs and member lists. Default: the host name."},
		{Key: "node.data_dir", Default: "data", value: stringParser().withValidation(checkDir).bindTo(&c.Dir),
			Help: "Directory for the log, the snapshots and the node's identity. Each node needs its own."},
		{Key: "node.log_store", Default: c.LogStore, value: enumParser("boltdb", "wal").bindTo(&c.LogStore),
			backends: []string{BackendRaft, BackendLocal},
			Help: "Storage engine of the Raft log. `wal` uses segment files and fewer fsync calls, but is less mature. " +
				"It cannot be changed for an existing data directory."},
		{Key: "cluster.name", Default: c.ClusterName,
			value: stringParser().withValidation(validateNodeOrClusterName).bindTo(&c.ClusterName),
			Help:  "Name of the cluster, which the peer certificates must contain. Must be the same on all nodes."},
		{Key: "policies", value: settingBinding{"policies", l.parsePolicies},
			Help: "Initial policies, by name; one YAML or JSON string in a variable or flag. After the first start, " +
				"policies are replicated and changed with `hydrastore policy set`. See below."},
	}
}

func (l *loader) encryptionSettings() []Setting {
	keys, sealing := &l.config.Cluster.EncryptionKeys, &l.config.Sealing
	parseKeys := func(items []string) (err error) { *keys, err = encryption.ParseKeyring(items...); return err }
	readKeys := func(path string) (err error) { *keys, err = encryption.ReadKeyFile(path); return err }
	passphrases := listParser(func(s string) (string, error) { return s, contract.ValidatePassphrase(s) })
	return []Setting{
		{Key: "encryption.keys", Secret: true, value: stringListParser().bindFunc(parseKeys),
			Help: "Keys that encrypt the log, snapshots, Redis or DynamoDB records, and backups: each is 32 random bytes " +
				"in base64. The first key encrypts; all decrypt. Default: no encryption, and a warning at startup."},
		{Key: "encryption.keys_file", SecretFile: true, excludes: "encryption.keys",
			value: stringParser().bindFunc(skipEmptyString(readKeys)),
			Help: "File with the encryption keys, instead of `encryption.keys`; `hydrastore encryption init` generates it. " +
				"It must be outside the data directory."},
		{Key: "encryption.passphrase", Alias: "tokenizer.safe_password", Secret: true,
			value: stringParser().withValidation(contract.ValidatePassphrase).bindTo(&sealing.Password),
			Help: "Passphrase that seals attributes and second factors: at least 12 bytes, the same on all nodes. " +
				"It is not stored: if it is lost, sealed values cannot be recovered. Default: none, which disables sealing."},
		{Key: "encryption.previous_passphrases", Alias: "tokenizer.safe_password_previous", Secret: true,
			value: passphrases.withValidation(maxItemsValidator(contract.MaxSealKeys - 1)).bindTo(&sealing.Previous),
			Help:  "Previous passphrases, which keep values readable until `hydrastore cluster reseal` has re-encrypted them."},
		{Key: "encryption.seal_credentials", Alias: "tokenizer.seal_credentials", Default: "true",
			value: bindInvertedBool(&sealing.PlainCredentials),
			Help: "Always seal the attribute `credentials` in sessions of local users under the policy `tokenizer`, and " +
				"reject it if `encryption.passphrase` is not set. Must be the same on all nodes. " +
				"See [QueryCommander](protocols/querycommander.md)."},
	}
}

func (l *loader) apiSettings() []Setting {
	c, a := &l.config, &l.config.API
	return []Setting{
		{Key: "api.listen", Default: "127.0.0.1:8700",
			value: stringParser().withValidation(checkListenAddress).bindTo(&a.Listen),
			Help:  "Listen address of the HTTP API."},
		{Key: "api.admin_listen",
			value: stringParser().withValidation(skipEmptyString(checkListenAddress)).bindTo(&a.AdminListen),
			Help: "Listen address of the console, `/metrics` and the [admin API](security.md#admin-listener), which " +
				"`api.listen` then rejects. It shares the settings for TLS and proxies. Default: `api.listen` serves them."},
		{Key: "api.advertise",
			value: stringParser().withValidation(skipEmptyString(checkDialAddress)).bindTo(&c.Cluster.APIAddress),
			Help: "host:port at which clients reach this node's API; `cluster members` shows it. Default: `api.listen`, " +
				"with the host of `peer.advertise` if it listens on all addresses."},
		{Key: "api.socket", value: stringParser().bindTo(&c.Socket),
			Help: "Unix socket for operator commands, with mode 0600. A process that can open it has the admin role. " +
				"Default: `operator.sock` in the data directory."},
		{Key: "api.tls.cert_file", value: stringParser().bindTo(&a.TLSCertFile),
			Help: "PEM certificate chain of the API, reloaded when the file changes. Without it, session keys are sent in " +
				"plaintext: terminate TLS at a load balancer."},
		{Key: "api.tls.key_file", SecretFile: true, value: stringParser().bindTo(&a.TLSKeyFile),
			Help: "PEM private key of the API certificate."},
		{Key: "api.trusted_proxies", DevDefault: "127.0.0.1,::1", value: listParser(parseNetwork).bindTo(&a.TrustedProxies),
			Help: "Addresses or networks, such as `10.0.0.0/8`, of the proxies whose `X-Forwarded-For` header is trusted. " +
				"All clients behind an unlisted proxy share one address, so one client's failed logins throttle them all."},
		{Key: "api.proxy_protocol", Default: "false", value: boolParser().bindTo(&a.ProxyProtocol),
			Help: "Require a PROXY protocol v2 header (HAProxy: `send-proxy-v2`) on connections from `api.trusted_proxies`. " +
				"Other connections must not send one."},
		{Key: "api.drain_delay", Default: formatDuration(a.DrainDelay),
			value: durationRangeParser(0, 5*time.Minute).bindTo(&a.DrainDelay),
			Help: "How long `/readyz` fails after SIGTERM before connections are closed. Set it to at least the load " +
				"balancer's check interval times its failure threshold (`fall`)."},
		{Key: "api.max_connections", Default: strconv.Itoa(a.MaxConnections),
			value: intRangeParser(1, 1_000_000).bindTo(&a.MaxConnections),
			Help: "Maximum number of HTTP connections. At the limit, a new connection evicts an idle or slow one, or a " +
				"request of the client with the most. The node lowers the limit, and logs that, if it lacks the file " +
				"descriptors or 256 KiB of memory per connection. It lowers it further while data and Redis connections " +
				"fill most of its memory."},
		{Key: "api.max_connections_per_network", Default: strconv.Itoa(a.MaxConnectionsPerNetwork),
			value: intRangeParser(0, 1_000_000).bindTo(&a.MaxConnectionsPerNetwork),
			Help: "Maximum number of connections from one subnet (IPv4 /24, IPv6 /48). `api.trusted_proxies` and " +
				"authenticated Redis connections are exempt. A connection with a PROXY protocol header " +
				"counts for its client. 0: unlimited."},
		{Key: "api.cookie.name", DevDefault: "session",
			value: stringParser().withValidation(skipEmptyString(checkCookieName)).bindTo(&a.CookieName),
			Help:  "Also accept session keys from the cookie with this name, prefixed with `__Host-`. Default: no cookies."},
		{Key: "api.cookie.device_max_age", Default: formatDuration(c.DeviceCookie),
			value: durationRangeParser(contract.MinDeviceCookie, contract.MaxDeviceCookie).bindTo(&c.DeviceCookie),
			Help: "Lifetime of the cookie of a device-bound session; the browser then signs a challenge to renew it. " +
				"Browsers allow about six signatures in nine minutes, so less than 5m can log users out."},
		{Key: "api.pages.prefix", Default: pages.DefaultPrefix,
			value: stringParser().withValidation(skipEmptyString(pages.ValidatePrefix)).bindTo(&a.Pages.Prefix),
			Help: "URL prefix of the login, logout and account pages, which require `api.cookie.name`. Empty: " +
				"disabled. See [protect a site](protect-a-site.md)."},
		{Key: "api.pages.dir", value: stringParser().bindTo(&a.Pages.Dir),
			Help: "Directory with custom pages. Each file overrides the file of the same name in `api/pages/templates`; " +
				"`style.css` is enough to change colours and fonts."},
		{Key: "api.pages.remember_me", Default: "0s",
			value: durationRangeParser(0, contract.MaxCookieLifetime).bindTo(&a.Pages.RememberMe),
			Help: "Offers \"Remember me\" on the login page, which keeps the cookie when the browser closes. The value is " +
				"the idle timeout of such a session, if its policy has `allow_longer_idle`. 0: not offered."},
		{Key: "api.pages.organization", value: stringParser().bindTo(&a.Pages.Organization),
			Help: "Name that the login page shows above its heading, such as `Example Corp`."},
		{Key: "api.pages.login_provider", value: stringParser().bindTo(&a.Pages.LoginProvider),
			Help: "The `name` of a provider in `oidc.issuers`. The login page then redirects to it at once, and accepts no " +
				"password. The console and the REST API still do."},
		{Key: "api.pages.site_keys", Default: "true", value: boolParser().bindTo(&a.Pages.SiteKeys),
			Help: "Let users create [site keys](protect-a-site.md#site-keys) for Git and calendar programs. `false` also " +
				"rejects the existing keys."},
		{Key: "api.pages.login_host", value: stringParser().bindTo(&a.Pages.LoginHost),
			Help: "Origin at which the users of `api.pages.sites` log in, such as `https://login.example.com`. See " +
				"[single sign-on](protect-a-site.md#single-sign-on). Default: each site has its own login."},
		{Key: "api.pages.sites", value: stringListParser().bindTo(&a.Pages.Sites),
			Help: "Origins of the sites that get their sessions from `api.pages.login_host`, such as " +
				"`https://wiki.example.com`. In `https://*.preview.example.com`, the `*` stands for one label."},
		{Key: "api.pages.own_login_sites", value: stringListParser().bindTo(&a.Pages.OwnLoginSites),
			Help: "Origins of the sites that keep their own login page beside `api.pages.login_host`. With a login host, " +
				"every host that is not listed is rejected."},
		{Key: "api.console", Default: "false", DevDefault: "true", value: boolParser().bindTo(&a.Console),
			Help: "Serve the admin [console](console.md) at `/console`. Any client of the API can then open its login page."},
	}
}

func (l *loader) clusterSettings() []Setting {
	c := &l.config.Cluster
	listen, advertise := stringParser().withValidation(checkListenAddress), stringParser().withValidation(
		skipEmptyString(checkDialAddress))
	return restrictToStorageBackends([]string{BackendRaft}, []Setting{
		{Key: "peer.listen", Default: c.PeerListen, value: listen.bindTo(&c.PeerListen),
			Help: "Listen address for Raft and RPC between nodes (TCP)."},
		{Key: "peer.advertise", value: advertise.bindTo(&c.PeerAdvertise),
			Help: "host:port at which other nodes reach this node. Default: `peer.listen`. Required if that listens on all " +
				"addresses."},
		{Key: "peer.tls.ca_file", value: stringParser().bindTo(&l.peerTLS.CA),
			Help: "PEM certificates of the CAs that sign the peer certificates. With the three `peer.tls` files, nodes " +
				"authenticate by certificate; without them, by the gossip key. Peer traffic is always encrypted."},
		{Key: "peer.tls.cert_file", value: stringParser().bindTo(&l.peerTLS.Cert),
			Help: "PEM certificate of this node, followed by up to four issuers in ascending order. One SAN must be `node.` " +
				"followed by `cluster.name`."},
		{Key: "peer.tls.key_file", SecretFile: true, value: stringParser().bindTo(&l.peerTLS.Key),
			Help: "PEM private key of the peer certificate."},
		{Key: "gossip.listen", Default: c.GossipListen, value: listen.bindTo(&c.GossipListen),
			Help: "Listen address for failure detection (UDP and TCP)."},
		{Key: "gossip.advertise", value: advertise.bindTo(&c.GossipAdvertise),
			Help: "host:port at which other nodes reach the gossip port. Default: `gossip.listen`, with the host of " +
				"`peer.advertise` if it listens on all addresses."},
		{Key: "gossip.keys", Secret: true, value: stringListParser().bindFunc(l.setGossipKeys),
			Help: "Keys shared by the nodes of a cluster; `hydrastore cluster key` generates one. The first key encrypts " +
				"gossip; all decrypt. Without `peer.tls`, the first key also authenticates peers. Default: the file " +
				"`gossip.keys` in the data directory, which a single node generates."},
		{Key: "gossip.keys_file", SecretFile: true, excludes: "gossip.keys",
			value: stringParser().bindFunc(skipEmptyString(l.readGossipKeys)),
			Help:  "File with the gossip keys, one per line, instead of `gossip.keys`."},
		{Key: "cluster.join", value: dialAddressesParser().withValidation(maxItemsValidator(maxMembers)).bindTo(&c.Join),
			Help: "Peer addresses (host:port) of some or all of the other nodes. May include this node's address. A name " +
				"stands for all its IP addresses. A new cluster forms only when all of them respond."},
		{Key: "cluster.bootstrap_expect", value: intRangeParser(0, maxMembers).bindTo(&c.BootstrapExpect),
			Help: "Number of servers that bootstrap a new cluster; must be the same on all of them. 0: only join an " +
				"existing cluster. Required with `cluster.join`; otherwise the default is 1."},
		{Key: "cluster.leave_on_shutdown", Default: "false", value: boolParser().bindTo(&c.LeaveOnShutdown),
			Help: "Leave the cluster on SIGTERM, unless fewer than three voters would remain, so that scaling down needs no " +
				"`cluster remove`. The node rejoins with its data at its next start."},
		{Key: "cluster.dead_after", Default: formatDuration(c.DeadAfter),
			value: parserAllowingZero(durationRangeParser(time.Minute, 10*365*24*time.Hour)).bindTo(&c.DeadAfter),
			Help:  "Remove a server that has been unreachable for this long, if a quorum remains. 0: never."},
		{Key: "cluster.heartbeat_timeout", Default: formatDuration(c.ElectionTimeout),
			value: durationRangeParser(50*time.Millisecond, 30*time.Second).bindTo(&c.ElectionTimeout),
			Help: "How long followers wait for the leader before they start an election. Lower values fail over faster " +
				"(with 500ms: median 0.7 s, p95 1.5 s); higher values tolerate slower disks and networks. Must be the same " +
				"on all nodes."},
	})
}

// requireEventKinds rejects an empty list, which would send all events.
func requireEventKinds(kinds []session.EventKind) error {
	if len(kinds) == 0 {
		return errors.New("is empty: list kinds of events, or remove the setting to send all")
	}
	return nil
}

func (l *loader) passwordRuleSettings() []Setting {
	r := &l.config.PasswordRules
	setDenied := func(content string) error {
		r.Denied = passwordpolicy.ParseDenyList(content)
		return nil
	}
	return []Setting{
		{Key: "passwords.min_length", Default: strconv.Itoa(session.MinPasswordRunes),
			value: intRangeParser(session.MinPasswordRunes, maxMinPasswordLength).bindTo(&r.MinLength),
			Help:  "Minimum number of characters in a new password. NIST SP 800-63B asks for 15 where it is the only factor."},
		{Key: "passwords.deny_file", value: bindFileContent(maxDenyFile, setDenied),
			Help: "File of at most 16 MiB with breached passwords and your organization's words, one per line. New " +
				"passwords must not be one of them, or a [variant](security.md#passwords). It is read at startup."},
	}
}

func (l *loader) loginThrottleSettings() []Setting {
	t := &l.config.Throttle
	return []Setting{
		{Key: "throttle.window", Default: formatDuration(t.Window),
			value: durationRangeParser(time.Second, contract.MaxAttemptWindow).bindTo(&t.Window),
			Help: "Period over which the allowance of password attempts refills at a constant rate. Failed and aborted " +
				"attempts count, across all nodes. A longer window slows down guessing, and also users " +
				"who forgot their password."},
		{Key: "throttle.per_user", Default: strconv.Itoa(t.PerUser),
			value: intRangeParser(0, contract.MaxAttempts).bindTo(&t.PerUser),
			Help: "Failed attempts per window for one user from one address (IPv6: one /64). Further attempts get 429 until " +
				"one is refilled (by default, in 30 s). A subnet (IPv4 /24, IPv6 /48) has three times as many. 0: unlimited."},
		{Key: "throttle.per_address", Default: strconv.Itoa(t.PerAddress),
			value: intRangeParser(0, contract.MaxAttempts).bindTo(&t.PerAddress),
			Help: "Failed attempts per window from one address, for all users. A subnet has three times as many. Raise it if " +
				"many users share an address, or an application logs users in without `client_ip`. 0: unlimited."},
		{Key: "throttle.per_account", Default: strconv.Itoa(t.PerAccount),
			value: intRangeParser(0, contract.MaxAttempts).bindTo(&t.PerAccount),
			Help: "Failed attempts per hour for one user from all new networks together. Networks from which the user has " +
				"logged in within 30 days are exempt, so that wrong passwords from elsewhere do not lock the user out of them. " +
				"0: unlimited."},
		{Key: "throttle.per_node", Default: strconv.Itoa(t.PerNode),
			value: intRangeParser(1, contract.MaxAttempts).bindTo(&t.PerNode),
			Help: "Maximum number of queued password checks on this node, for local passwords and for each directory; " +
				"further ones get 503. Subnets are served round-robin. Half of the queue is reserved for networks with " +
				"a successful login in the last 30 days."},
	}
}

func (l *loader) limitSettings() []Setting {
	c := &l.config
	return []Setting{
		{Key: "limits.request_timeout", Default: formatDuration(c.RequestTimeout),
			value: durationRangeParser(100*time.Millisecond, time.Minute).bindTo(&c.RequestTimeout),
			Help: "How long a request may wait, including for a leader election, before it fails with 503 or 504. " +
				"A Redis command waits four fifths of it, so that its error arrives before a client's 5 s timeout."},
		{Key: "limits.max_stale", Default: formatDuration(c.MaxStale),
			value: durationRangeParser(100*time.Millisecond, 24*time.Hour).bindTo(&c.MaxStale),
			Help:  "Maximum staleness of a read with `consistency=local`."},
		{Key: "limits.attribute_value", Default: formatSize(c.Attributes.Bytes),
			value: sizeRangeParser(contract.DefaultAttributeBytes, contract.MaxAttributeBytes).bindTo(&c.Attributes.Bytes),
			Help: "Maximum size of one session attribute; 33 bytes less if it is sealed. Tokens of identity providers often " +
				"exceed 4 KiB."},
		{Key: "limits.total_attributes", Default: formatSize(c.Attributes.TotalBytes),
			value: sizeRangeParser(contract.DefaultAttributesBytes, contract.MaxAttributesBytes).
				bindTo(&c.Attributes.TotalBytes),
			Help: "Maximum total size of a session's attributes, and of a user's preferences. Every node keeps all " +
				"sessions in memory. Must be the same on all nodes."},
		{Key: "limits.application_value", Default: formatSize(c.ApplicationValueBytes),
			value: sizeRangeParser(1<<10, contract.MaxApplicationValueBytes).bindTo(&c.ApplicationValueBytes),
			Help:  "Maximum size of a value written over the Redis protocol. Must be the same on all nodes."},
		{Key: "limits.memory", Default: "0",
			value: parserAllowingZero(sizeRangeParser(256<<20, maxMemory)).bindTo(&c.MemoryBytes),
			Help: "Memory that this node may use, such as `2GiB`. 0: the cgroup limit, or else the physical memory. The " +
				"cluster's budget for data follows from the smallest node's memory."},
		{Key: "limits.disk", Default: "0",
			value: parserAllowingZero(sizeRangeParser(256<<20, maxDisk)).bindTo(&c.Cluster.DiskBytes),
			Help: "Size of this node's disk, such as `20GiB`. 0: that of the data directory's file system. The cluster's " +
				"budget for data is at most an eighth of the smallest disk. The log that a leader keeps for a follower is " +
				"at most an eighth of its own. No other file is limited. It has no effect with an external store."},
	}
}

// logAndEventSettings configure the log, the audit log and events.
func (l *loader) logAndEventSettings() []Setting {
	c := &l.config
	setLevel := func(name string) error { return c.Log.Level.UnmarshalText([]byte(name)) }
	setSecrets := func(content string) (err error) { c.Webhook.Secrets, err = webhook.ParseSecrets(content); return err }
	return []Setting{
		{Key: "log.level", Default: "info", value: enumParser("debug", "info", "warn", "error").bindFunc(setLevel),
			Help: "Minimum level of the messages that are logged."},
		{Key: "log.format", Default: "json", value: enumParser("json", "text").bindTo(&c.Log.Format),
			Help: "Format of the log, which is written to standard error. Lines below `warn` are buffered for up to 50 ms. " +
				"If the output is blocked, lines are [dropped](monitoring.md#hydrastoreloglinesdropped)."},
		{Key: "log.requests", Default: "true", value: boolParser().bindTo(&c.Log.Requests),
			Help: "Log every request. `false` logs only those with a status of 500 or above, which is cheaper under load. " +
				"All lines are sampled while the [disk has little space](operations.md#full-disks)."},
		{Key: "audit.file", value: stringParser().bindTo(&c.Audit.File),
			Help: "File of the [audit log](audit.md), with one JSON object per line; `-` is standard output. SIGHUP reopens " +
				"it. Default: no audit log."},
		{Key: "audit.nodes", Default: "all", requires: "audit.file",
			value: enumParser("all", "leader").bindTo(&c.Audit.Nodes),
			Help: "`all`: every node with an `audit.file` writes every record. `leader`: each record is written once, by " +
				"the node that was the leader at the time of the change."},
		{Key: "audit.max_size", Default: "0",
			value: parserAllowingZero(sizeRangeParser(1<<20, maxAuditBytes)).bindTo(&c.Audit.MaxBytes),
			Help: "Approximate maximum size of the audit log, such as `1GiB`. The node rotates the file and keeps 8 files. " +
				"0: unlimited; rotate the file externally."},
		{Key: "events.memory", Default: formatSize(c.Limits.EventBytes),
			value: sizeRangeParser(1<<20, 4<<30).bindTo(&c.Limits.EventBytes),
			Help: "Size of the buffer of recent [events](events.md); 16 MiB hold about 100,000 events. A larger buffer " +
				"lets subscribers resume after a longer disconnection."},
		{Key: "webhook.url",
			value: stringParser().withValidation(skipEmptyString(webhook.ValidateURL)).bindTo(&c.Webhook.URL),
			Help: "URL that receives [events](events.md#webhooks): https, or http on a loopback address. Must be the same " +
				"on all nodes; one node sends at a time. Default: no webhook."},
		{Key: "webhook.secret_file", SecretFile: true, requires: "webhook.url",
			value: bindFileContent(maxPasswordFile, setSecrets),
			Help: "File with the signing secret: `whsec_` followed by 24 to 64 random bytes in base64. Use two lines while " +
				"rotating the secret. Required with `webhook.url`."},
		{Key: "webhook.ca_file", requires: "webhook.url", value: bindCAFile(&c.Webhook.RootCAs),
			Help: "PEM certificates of the CAs that sign the receiver's certificate. Default: the system's CAs."},
		{Key: "webhook.events", requires: "webhook.url",
			value: listParser(parseEventKind).withValidation(requireEventKinds).bindTo(&c.Webhook.Events),
			Help:  "Kinds of events to send, such as `login` and `session_ended`. Default: all."},
	}
}

func (l *loader) protocolSettings() []Setting {
	p := &l.config.Protocols
	return []Setting{
		{Key: "protocols.redis.listen", DevDefault: "127.0.0.1:" + strconv.Itoa(RedisPort),
			value: stringParser().withValidation(skipEmptyString(checkListenAddress)).bindTo(&p.RedisListen),
			Help: "Listen address of the Redis protocol, such as `:8703`, for [applications](applications.md) whose session " +
				"library uses Redis. It uses TLS if `api.tls` is set, and requires encryption at rest. Default: disabled."},
		{Key: "protocols.redis.allow_unencrypted", Default: "false", requires: "protocols.redis.listen",
			value: boolParser().bindTo(&p.RedisAllowUnencrypted),
			Help: "Serve the Redis protocol without [encryption at rest](operations.md#encryption-at-rest). The stored data " +
				"and backups then contain the applications' session IDs in clear."},
		{Key: "protocols.redis.advertise", requires: "protocols.sentinel.listen",
			value: stringParser().withValidation(skipEmptyString(checkDialAddress)).bindTo(&p.RedisAdvertise),
			Help: "host:port of this node's Redis port, which its Sentinel gives to clients. Default: " +
				"`protocols.redis.listen`, with the host of `peer.advertise` if it listens on all addresses."},
		{Key: "protocols.sentinel.listen", DevDefault: "127.0.0.1:8704", requires: "protocols.redis.listen",
			value: stringParser().withValidation(skipEmptyString(checkListenAddress)).bindTo(&p.SentinelListen),
			Help: "Listen address of [Sentinel discovery](sentinel.md), such as `:26379`. It requires no password, and uses " +
				"TLS if `api.tls` is set. Default: disabled."},
		{Key: "protocols.sentinel.advertise", requires: "protocols.sentinel.listen",
			value: stringParser().withValidation(skipEmptyString(checkDialAddress)).bindTo(&l.config.Cluster.SentinelAddress),
			Help: "host:port at which clients and the other nodes reach this node's Sentinel port. Default: " +
				"`protocols.sentinel.listen`, with the host of `peer.advertise` if it listens on all addresses."},
		{Key: "protocols.sentinel.master_name", Default: "hydrastore", requires: "protocols.sentinel.listen",
			value: stringParser().withValidation(sentinel.ValidateMasterName).bindTo(&p.SentinelMasterName),
			Help:  "Name of the master for which Sentinel clients ask. It must be equal on all nodes."},
		{Key: "protocols.sentinel.max_connections", Default: "4096", requires: "protocols.sentinel.listen",
			value: intRangeParser(16, 1_000_000).bindTo(&p.SentinelMaxConnections),
			Help: "Maximum number of Sentinel connections, at most that of the Redis port. A new one evicts a " +
				"long-idle one. An application's key protects up to half of them from that."},
		{Key: "protocols.faircom", Default: "false", DevDefault: "true", value: boolParser().bindTo(&p.FairCom),
			Help: "Serve the session actions of FairCom's JSON Admin API at `POST /api`, under the policy `faircom`. " +
				"See [protocols](protocols/README.md)."},
		{Key: "protocols.livejournal", Default: "false", DevDefault: "true", value: boolParser().bindTo(&p.LiveJournal),
			Help: "Serve LiveJournal's protocol at `POST /interface/flat` and `POST /interface/xmlrpc`, under the policies " +
				"`livejournal-short` and `livejournal-long`."},
		{Key: "protocols.netx", Default: "false", DevDefault: "true", value: boolParser().bindTo(&p.NetX),
			Help: "Serve NetX's JSON-RPC for session keys at `protocols.netx_path`, under the policy `netx`."},
		{Key: "protocols.netx_path", Default: "/x7/json",
			value: stringParser().withValidation(protocol.ValidatePath).bindTo(&p.NetXPath),
			Help:  "URL path that the NetX clients are configured to use."},
	}
}

func validateNodeOrClusterName(name string) error {
	if !namePattern.MatchString(name) {
		return valueError{"a name has 1 to 63 letters, digits, '.', '_' and '-',", name}
	}
	return nil
}

func checkCookieName(name string) error {
	if !cookiePattern.MatchString(name) || name == "__Host-" {
		return valueError{"a cookie's name has 1 to 64 letters, digits, '-' and '_',", name}
	}
	return nil
}

// checkDir accepts a directory, or a path that does not exist yet.
func checkDir(path string) error {
	if info, err := os.Stat(path); err == nil && !info.IsDir() {
		return fmt.Errorf("%s is not a directory", path)
	}
	return nil
}

func parseEventKind(name string) (session.EventKind, error) {
	if !slices.Contains(webhook.AllEventKinds(), session.EventKind(name)) {
		return "", fmt.Errorf("there is no event %s; there are %v", describeValue(name), webhook.AllEventKinds())
	}
	return session.EventKind(name), nil
}

func (l *loader) setGossipKeys(keys []string) (err error) {
	if err = maxItemsValidator(maxGossipKeys)(keys); err == nil {
		l.config.Cluster.GossipKeys, err = node.ParseGossipKeys(keys)
	}
	return err
}

func (l *loader) readGossipKeys(path string) error {
	content, err := readFileWithSizeLimit(path, maxKeysFile)
	keys := strings.Fields(string(content))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s %w; make it with `hydrastore cluster key > FILE`, and copy it to each node", path, err)
	case err != nil:
		return fmt.Errorf("%s %w", path, err)
	case len(keys) == 0:
		return fmt.Errorf("%s holds no key", path)
	}
	return l.setGossipKeys(keys)
}
