package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// Session policies. The default policy writes at most one touch per touch window.
const (
	everyUse = "every-use" // touch window 0: every touch is written
	bulk     = "bulk"      // many sessions that expire at once
)

// hydrastore starts three nodes, or the servers for another storage backend, and uses the Go client.
func (t *testbed) hydrastore(ctx context.Context, p *target) error {
	program, err := t.buildHydrastore(ctx, p.name)
	if err != nil {
		return err
	}
	apis, args, err := t.hydrastoreFlags(ctx, p)
	if err != nil {
		return err
	}
	p.description = "create: trusted login · check: GET /v1/session · local: the same with consistency=local"
	help, err := readServerHelp(ctx, program)
	if err != nil {
		return err
	}
	p.hasSites = help.has("--api-pages-sites")
	var redis []string
	if help.has(redisFlag) {
		if redis, err = t.addresses(len(apis)); err != nil {
			return err
		}
		p.description += " · get, get16: GET over the Redis protocol"
	} else {
		p.description += " · no Redis protocol"
	}
	password := rand.Text()
	for i, api := range apis {
		name := fmt.Sprintf("node%d", i+1)
		dir := filepath.Join(t.dir, p.name, name)
		flags := []string{"server", "--node-name=" + name, "--node-data-dir=" + dir, "--api-listen=" + api}
		flags = slices.Concat(flags, args[i], t.settings)
		if redis != nil {
			flags = append(flags, redisFlag+redis[i])
		}
		if redis != nil && help.has(unencryptedFlag) {
			flags = append(flags, unencryptedFlag)
		}
		if t.tls != nil {
			flags = append(flags, "--api-tls-cert-file="+t.cert.Cert, "--api-tls-key-file="+t.cert.Key)
		}
		env := []string{"HYDRASTORE_ADMIN_PASSWORD=" + password}
		s, err := startServer(ctx, dir, env, program, help.translate(flags)...)
		if err != nil {
			return err
		}
		p.servers = append(p.servers, s)
	}
	p.apis = apis
	return t.logIn(ctx, p, apis, redis, password)
}

// redisFlag sets a node's Redis protocol address.
const redisFlag = "--protocols-redis-listen="

// unencryptedFlag lets a node serve the Redis protocol without encryption at rest, which the other products lack.
const unencryptedFlag = "--protocols-redis-allow-unencrypted"

// hydrastoreFlags returns the servers' API addresses and each server's storage flags.
func (t *testbed) hydrastoreFlags(ctx context.Context, p *target) (apis []string, flags [][]string, err error) {
	kind := "--storage-type=" + t.store
	switch t.store {
	case "raft":
		return t.clusterFlags(ctx, p)
	case "local":
		apis, err = t.addresses(1)
		return apis, [][]string{{kind}}, err
	case "redis":
		if err := errors.Join(t.redis(ctx, p), p.ready(ctx)); err != nil {
			return nil, nil, err
		}
		host, port, _ := net.SplitHostPort(p.stores[0].(redisStore).Options().Addr)
		shared := []string{kind, "--storage-host=" + host, "--storage-port=" + port, "--storage-wait-replicas=1"}
		apis, err = t.addresses(3)
		return apis, [][]string{shared, shared, shared}, err
	}
	apis, err = t.addresses(3)
	return apis, [][]string{{kind}, {kind}, {kind}}, err
}

func (t *testbed) clusterFlags(ctx context.Context, p *target) (apis []string, flags [][]string, err error) {
	n := t.nodes
	all, err := t.addresses(3 * n)
	if err != nil {
		return nil, nil, err
	}
	peers := make([]string, n)
	for i := range peers {
		network := *t
		if i == slowNode {
			network.rtt = cmp.Or(t.distantRTT, t.rtt)
			network.linkMbps = cmp.Or(t.distantMbps, t.linkMbps)
		}
		if peers[i], err = network.relayed(ctx, all[n+i]); err != nil {
			return nil, nil, err
		}
	}
	keys, err := t.gossipKey(p.name)
	for i := range n {
		flags = append(flags, []string{
			"--peer-listen=" + all[n+i], "--peer-advertise=" + peers[i],
			"--gossip-listen=" + all[2*n+i], "--gossip-keys-file=" + keys,
			"--cluster-join=" + strings.Join(peers, ","), "--cluster-bootstrap-expect=" + strconv.Itoa(n),
		})
	}
	return all[:n], flags, err
}

// gossipKey generates the nodes' shared key, in the format that docs/membership.md describes.
func (t *testbed) gossipKey(name string) (file string, err error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	file = filepath.Join(t.dir, name+".gossip.keys")
	return file, os.WriteFile(file, []byte(base64.StdEncoding.EncodeToString(key)+"\n"), 0o600)
}

// logIn waits until the admin can log in, creates the policies, and creates one client per node, as a load balancer
// would spread requests.
func (t *testbed) logIn(ctx context.Context, p *target, apis, redis []string, password string) error {
	anyNode, err := client.New(client.Config{Addresses: apis, TLS: t.tls})
	if err != nil {
		return err
	}
	var admin session.IssuedSession
	err = await(ctx, p.servers, func(ctx context.Context) error {
		admin, err = anyNode.Login(ctx, session.Login{User: "admin", Password: password})
		return err
	})
	if err != nil {
		return err
	}
	p.adminKey = admin.Key
	anyNode = anyNode.With(admin.Key)
	for name, change := range map[string]session.PolicyChange{everyUse: {TouchWindow: new(time.Duration)}, bulk: {}} {
		if _, err := anyNode.PutPolicy(ctx, name, change); err != nil {
			return fmt.Errorf("create policy %s: %w", name, err)
		}
	}
	p.expireBulk = func(ctx context.Context) error {
		soon := time.Second
		_, err := anyNode.PutPolicy(ctx, bulk, session.PolicyChange{IdleTimeout: &soon})
		return err
	}
	p.sessionCount = func(ctx context.Context) (int, error) {
		status, err := anyNode.ClusterStatus(ctx)
		return status.Sessions, err
	}
	p.addUser = func(ctx context.Context, name, password string) error {
		_, err := anyNode.CreateUser(ctx, session.NewUser{Name: name, Password: password})
		return err
	}
	p.addService = func(ctx context.Context, name string) (session.Key, error) {
		account := session.NewUser{Name: name, Password: password, Roles: []session.Role{session.RoleService}}
		if _, err := anyNode.CreateUser(ctx, account); err != nil {
			return session.Key{}, err
		}
		issued, err := anyNode.With(session.Key{}).Login(ctx, session.Login{User: name, Password: password})
		return issued.Key, err
	}
	socket := filepath.Join(t.dir, p.name, "node1", "operator.sock")
	operator, err := client.New(client.Config{Socket: socket})
	if err != nil {
		return err
	}
	p.grow = func(ctx context.Context, sessions int) error { return grow(ctx, operator, sessions) }
	if redis != nil {
		key, err := createApplication(ctx, socket, "shop")
		if err != nil {
			return fmt.Errorf("create application: %w", err)
		}
		p.redisAddresses, p.urls = redis, redisURLs("shop", key, redis)
	}
	if p.stores, err = nodes(apis, admin.Key, t.tls); err != nil || t.store != "raft" {
		return err
	}
	return await(ctx, p.servers, func(ctx context.Context) error { return ensureLeader(ctx, anyNode, "node1") })
}

func redisURLs(application, key string, addresses []string) (urls []string) {
	for _, address := range addresses {
		urls = append(urls, "redis://"+application+":"+key+"@"+address)
	}
	return urls
}

// ensureLeader transfers leadership to the named node and returns an error until it leads. Costs depend on which node
// is the leader, so compared clusters must agree on it.
func ensureLeader(ctx context.Context, c *client.Client, name string) error {
	status, err := c.ClusterStatus(ctx)
	if err != nil {
		return err
	}
	for _, member := range status.Members {
		if member.Name == name && member.ID != status.LeaderID {
			_, err := c.TransferLeadership(ctx, member.ID)
			return errors.Join(fmt.Errorf("%s is not the leader yet", name), err)
		}
	}
	return nil
}

// nodes returns stores without idempotency keys, which the other products lack, too.
func nodes(apis []string, key session.Key, trust *tls.Config) ([]load.Store, error) {
	var stores []load.Store
	for _, api := range apis {
		c, err := client.New(client.Config{
			Addresses: []string{api}, Key: key, TLS: trust, Rounds: 1, NoIdempotencyKeys: true,
		})
		if err != nil {
			return nil, err
		}
		stores = append(stores, load.NodeStore{Client: c})
	}
	return stores, nil
}

// operator returns a client for the operator socket of Hydrastore's nth node.
func (t *target) operator(nth int) (*client.Client, error) {
	return client.New(client.Config{Socket: filepath.Join(t.servers[nth].command.Dir, "operator.sock")})
}

// setQuota sets the memory quota of Hydrastore's application "shop".
func (t *target) setQuota(ctx context.Context, bytes int64) error {
	operator, err := t.operator(0)
	if err != nil {
		return err
	}
	_, _, err = operator.UpdateApplication(ctx, "shop", session.ApplicationChange{MaxMemoryBytes: &bytes})
	return err
}

// makeLeader transfers leadership to Hydrastore's nth node.
func (t *target) makeLeader(ctx context.Context, nth int) error {
	operator, err := t.operator(nth)
	if err != nil {
		return err
	}
	return await(ctx, t.servers, func(ctx context.Context) error {
		status, err := operator.ClusterStatus(ctx)
		if err != nil || status.LeaderID == status.NodeID {
			return err
		}
		_, err = operator.TransferLeadership(ctx, status.NodeID)
		return err
	})
}
