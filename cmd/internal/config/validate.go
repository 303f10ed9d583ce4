package config

import (
	"cmp"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/node"
)

// maxSocketBytes bounds the path of a Unix socket: sun_path has 104 bytes on macOS and the BSDs.
const maxSocketBytes = 100

// validate derives the defaults that depend on other settings, and checks the rules that involve several settings.
func (l *loader) validate() {
	l.validateNodeName()
	l.validatePaths()
	l.validateAddresses()
	l.validateBootstrap()
	l.validateTLS()
	l.validateLimits()
	l.validateAPI()
	l.validateProtocols()
	l.validateRedisEncryption()
	l.validateSentinel()
	l.validateAuthenticators()
	l.validateOIDC()
	l.validateAccounts()
	l.validateStorage()
	l.addCompatProtocolPolicies()
	l.addDefaultAndProtocolPolicies()
	l.warnOfReadableSecrets()
}

func (l *loader) validateNodeName() {
	c := &l.config.Cluster
	if c.Name == "" {
		hostname := l.in.Hostname
		if hostname == nil {
			hostname = os.Hostname
		}
		name, err := hostname()
		if err != nil {
			l.addProblem("node.name", "cannot determine the host name (%v): set it", err)
			return
		}
		c.Name, _, _ = strings.Cut(name, ".")
	}
	l.addError("node.name", validateNodeOrClusterName(c.Name))
}

func (l *loader) validatePaths() {
	c := &l.config
	dataDir := c.Cluster.Dir
	c.Cluster.Dir = cmp.Or(c.LocalPath, dataDir)
	c.Socket = cmp.Or(c.Socket, filepath.Join(dataDir, "operator.sock"))
	if len(c.Socket) > maxSocketBytes {
		l.addProblem("api.socket", "the path of a Unix socket has at most %d bytes, %q has %d: set a shorter one",
			maxSocketBytes, c.Socket, len(c.Socket))
	}
	for _, key := range []string{"encryption.keys", "encryption.keys_file"} {
		path, isPath := l.parsed[key].(string)
		if !isPath {
			path = l.given[key].source.File
		}
		if path != "" && (isInsideDir(path, dataDir) || isInsideDir(path, c.Cluster.Dir)) {
			l.addProblem(key, "%s is inside the data directory, so a copy of the data would include its key: move it", path)
		}
	}
}

func (l *loader) validateAddresses() {
	c := &l.config
	used := map[string]string{}
	for _, a := range []struct {
		section, listen string
		advertise       *string
	}{
		{"peer", c.Cluster.PeerListen, &c.Cluster.PeerAdvertise},
		{"gossip", c.Cluster.GossipListen, &c.Cluster.GossipAdvertise},
		{"api", c.API.Listen, &c.Cluster.APIAddress},
		{"protocols.redis", c.Protocols.RedisListen, nil},
		{"protocols.sentinel", c.Protocols.SentinelListen, nil},
	} {
		if other := used[a.listen]; other != "" && a.listen != "" && !strings.HasSuffix(a.listen, ":0") {
			l.addProblem(a.section+".listen", "%s is already the address of %s", a.listen, other)
		}
		used[a.listen] = a.section + ".listen"
		if a.advertise != nil && *a.advertise == "" {
			*a.advertise = l.defaultAdvertiseAddress(a.section, a.listen)
		}
	}
}

// defaultAdvertiseAddress returns the listen address if other machines can dial it, or else the host of peer.advertise
// with the listen port. For port 0 it returns "": the node advertises the port that it is assigned.
func (l *loader) defaultAdvertiseAddress(section, listen string) string {
	host, port, _ := net.SplitHostPort(listen)
	if port == "0" {
		return ""
	}
	if !isWildcardHost(host) {
		return listen
	}
	peerHost, _, err := net.SplitHostPort(l.config.Cluster.PeerAdvertise)
	if err != nil {
		l.addProblem(section+".advertise",
			"%s.listen is the wildcard address %s: set the host:port at which others reach this node", section, listen)
		return ""
	}
	return net.JoinHostPort(peerHost, port)
}

func (l *loader) validateBootstrap() {
	const key = "cluster.bootstrap_expect"
	c := &l.config.Cluster
	switch joins := len(c.Join) > 0; {
	case joins && l.parsed[key] == nil:
		l.given[key] = rawSetting{name: key, source: l.given["cluster.join"].source}
		l.addProblem(key, "must be set with cluster.join: 0 to join a cluster that exists, or the number of servers that "+
			"form a new one together (usually 3)")
	case !joins && c.BootstrapExpect == 0:
		l.addProblem(key, "0 means to join a cluster that exists: cluster.join must name one of its nodes")
	case !joins && c.BootstrapExpect > 1:
		l.addProblem("cluster.join", "cluster.bootstrap_expect is %d: name the peer addresses of the other nodes",
			c.BootstrapExpect)
	}
	if l.config.Backend == BackendRaft && !l.in.Dev && len(c.GossipKeys) == 0 { // dev generates a key for its nodes
		l.addError("gossip.keys", c.CheckGossipKeys())
	}
}

// validateTLS loads the certificates, so that an unusable one is reported before the node starts.
func (l *loader) validateTLS() {
	checkPair := func(key, certFile, keyFile string) {
		if _, err := tls.LoadX509KeyPair(certFile, keyFile); err != nil {
			l.addProblem(key, "%s and %s cannot be used: %v", certFile, keyFile, err)
		}
	}
	switch a := &l.config.API; {
	case (a.TLSCertFile == "") != (a.TLSKeyFile == ""):
		l.addProblem("api.tls.cert_file", "api.tls needs both cert_file and key_file")
	case a.TLSCertFile != "":
		checkPair("api.tls.cert_file", a.TLSCertFile, a.TLSKeyFile)
	}
	switch peer := l.peerTLS; {
	case peer == node.PeerTLS{}:
	case peer.CA == "" || peer.Cert == "" || peer.Key == "":
		l.addProblem("peer.tls.ca_file", "peer.tls needs all of ca_file, cert_file and key_file")
	default:
		checkPair("peer.tls.cert_file", peer.Cert, peer.Key)
		_, err := readCAs(peer.CA)
		l.addError("peer.tls.ca_file", err)
		l.config.Cluster.TLS = &peer
	}
}

func (l *loader) validateLimits() {
	c := &l.config
	l.addFieldError("", c.Attributes.Validate())
	for _, key := range []string{"throttle.per_user", "throttle.per_address"} {
		n, _ := l.parsed[key].(int)
		if window := time.Duration(n) * time.Millisecond; window > c.Throttle.Window {
			l.addProblem(key, "%d attempts need a throttle.window of at least %v, a millisecond for each", n, window)
		}
	}
	if c.Audit.MaxBytes > 0 && !c.Audit.WritesToFile() {
		l.addProblem("audit.max_size", "limits the file of audit.file: set that to a file, or remove this setting")
	}
}

func (l *loader) validateAPI() {
	a := &l.config.API
	if a.ProxyProtocol && len(a.TrustedProxies) == 0 {
		l.addProblem("api.proxy_protocol", "requires api.trusted_proxies: PROXY headers are accepted only from them")
	}
	l.addError("api.pages.sites", a.Pages.ValidateSites())
	if a.Pages.LoginHost != "" && !a.ServesLoginPages() {
		l.addProblem("api.pages.login_host", "there are no pages: they need api.cookie.name and api.pages.prefix")
	}
	switch {
	case a.Pages.Dir == "":
	case !a.ServesLoginPages():
		l.addProblem("api.pages.dir", "there are no pages: they need api.cookie.name and api.pages.prefix")
	default:
		l.addError("api.pages.dir", pages.ValidateTemplateDir(a.Pages.Dir))
	}
	if l.hasNonZeroSetting("webhook.url") && !l.hasNonZeroSetting("webhook.secret_file") {
		l.addProblem("webhook.secret_file", "is required with webhook.url: the receiver uses it to authenticate events")
	}
}

func (l *loader) validateProtocols() {
	p := &l.config.Protocols
	if p.FairCom && p.NetXPath == faircom.DefaultPath {
		l.addProblem("protocols.netx_path", "%s is the path of protocols.faircom", p.NetXPath)
	}
	liveJournalPaths := []string{livejournal.FlatPath, livejournal.OldFlatPath, livejournal.XMLRPCPath}
	if p.LiveJournal && slices.Contains(liveJournalPaths, p.NetXPath) {
		l.addProblem("protocols.netx_path", "%s is a path of protocols.livejournal", p.NetXPath)
	}
	if l.config.SessionsAtNode && p.RedisListen != "" {
		if l.isExplicitlySet("protocols.redis.listen") {
			l.addProblem("protocols.redis.listen",
				"the Redis protocol needs sessions that all nodes serve, because a client may "+
					"use another node for each request. Remove %s: false, or this setting", l.given["storage.shared_sessions"].name)
		}
		p.RedisListen = "" // the default of dev does not apply
	}
}

// validateRedisEncryption requires encryption at rest for the Redis port, because key names contain session IDs.
func (l *loader) validateRedisEncryption() {
	p := &l.config.Protocols
	isEncrypted := l.config.Cluster.EncryptionKeys.Enabled() || l.in.Dev // dev generates a key
	if p.RedisListen == "" || isEncrypted || p.RedisAllowUnencrypted {
		return
	}
	l.addProblem("protocols.redis.listen",
		"needs encryption at rest, because the applications' keys contain session IDs: "+
			"run `hydrastore encryption init FILE` (with --existing-data if the node has data) and set encryption.keys_file. "+
			"To store them in clear, set protocols.redis.allow_unencrypted: true")
}

// validateSentinel derives the two addresses that the Sentinel gives to clients.
func (l *loader) validateSentinel() {
	p := &l.config.Protocols
	if p.RedisListen == "" {
		p.SentinelListen = "" // the default of dev does not apply
	}
	if p.SentinelListen == "" {
		return
	}
	derive := func(section, listen string, advertise *string) {
		if *advertise != "" {
			return
		}
		*advertise = l.defaultAdvertiseAddress(section, listen)
		if host, _, _ := net.SplitHostPort(*advertise); *advertise != listen && net.ParseIP(host).IsLoopback() {
			l.addProblem(section+".advertise",
				"Sentinel clients would be sent to %s: set the host:port at which they reach this node", *advertise)
		}
	}
	derive("protocols.redis", p.RedisListen, &p.RedisAdvertise)
	derive("protocols.sentinel", p.SentinelListen, &l.config.Cluster.SentinelAddress)
}

// isInsideDir reports whether an existing file is below dir, after resolving symbolic links.
func isInsideDir(file, dir string) bool {
	paths := []string{dir, file}
	for i, path := range paths {
		absolute, err := filepath.Abs(path)
		if err != nil {
			return false
		}
		if paths[i], err = filepath.EvalSymlinks(absolute); err != nil {
			return false
		}
	}
	relative, err := filepath.Rel(paths[0], paths[1])
	return err == nil && filepath.IsLocal(relative)
}
