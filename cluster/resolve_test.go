package cluster_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/cluster"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// fakeDNS resolves host names to documentation addresses (RFC 5737, RFC 3849), and routes those to loopback ports. A
// name can thus stand for several nodes with one port.
type fakeDNS struct {
	mu     sync.Mutex
	names  map[string][]netip.Addr
	routes map[string]string // from IP address to host:port on loopback
}

func newFakeDNS() *fakeDNS {
	return &fakeDNS{names: map[string][]netip.Addr{}, routes: map[string]string{}}
}

// publish adds addresses to a name.
func (d *fakeDNS) publish(name string, ips ...netip.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.names[name] = append(d.names[name], ips...)
}

// route returns a new IPv4 address that leads to n's peer port.
func (d *fakeDNS) route(n *node) netip.Addr {
	d.mu.Lock()
	defer d.mu.Unlock()
	ip := netip.AddrFrom4([4]byte{192, 0, 2, byte(len(d.routes) + 1)})
	d.routes[ip.String()] = n.cfg.PeerListen
	return ip
}

func (d *fakeDNS) lookup(_ context.Context, host string) ([]netip.Addr, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.names[host]) == 0 {
		return nil, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	return slices.Clone(d.names[host]), nil
}

// dial connects to the first address of a name, like net.Dial.
func (d *fakeDNS) dial(ctx context.Context, addr string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(addr)
	if ips, err := d.lookup(ctx, host); err == nil {
		host = ips[0].String()
	}
	d.mu.Lock()
	target, routed := d.routes[host]
	d.mu.Unlock()
	switch {
	case routed:
		addr = target
	case host != "127.0.0.1":
		return nil, fmt.Errorf("no route to %s", host)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// open opens a node that uses this DNS and joins by the name "peers". change may be nil.
func (d *fakeDNS) open(t *testing.T, expect int, change func(*cluster.Config)) *node {
	t.Helper()
	n := &node{t: t, cfg: testConfig(t), dns: d}
	n.cfg.Join, n.cfg.BootstrapExpect = []string{"peers:8701"}, expect
	if change != nil {
		change(&n.cfg)
	}
	n.reopen()
	t.Cleanup(n.kill)
	return n
}

// awaitReason waits until the status of n contains text. It fails the test if n enters a cluster first.
func awaitReason(t *testing.T, n *node, text string) {
	t.Helper()
	testutil.Eventually(t, "the status "+text, func() bool {
		if id := n.ClusterID(); id != "" {
			t.Fatalf("the node is in cluster %s, want it to wait with %q", id, text)
		}
		return strings.Contains(n.Status().Reason, text)
	})
}

// wantOneCluster waits until all nodes belong to a cluster, which must be the same.
func wantOneCluster(t *testing.T, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		testutil.Eventually(t, "a cluster id", func() bool { return n.ClusterID() != "" })
		if got, want := n.ClusterID(), nodes[0].ClusterID(); got != want {
			t.Fatalf("two clusters have formed: %s and %s", want, got)
		}
	}
}

// The name lists the new nodes before the member, and each new node could form a cluster alone.
func TestBootstrap_ProbesEveryAddressOfName(t *testing.T) {
	t.Parallel()
	dns := newFakeDNS()
	member := open(t, nil, testConfig(t)).start()
	write(t, 1, member)
	second, third := dns.open(t, 1, nil), dns.open(t, 1, nil)
	dns.publish("peers", dns.route(second), dns.route(third), dns.route(member))
	wantOneCluster(t, member, second.start(), third.start())
}

// A node with an empty disk starts while the only member is down: first absent from DNS, then listed but unreachable.
func TestBootstrap_WaitsForEveryJoinAddress(t *testing.T) {
	t.Parallel()
	dns := newFakeDNS()
	member := open(t, nil, testConfig(t)).start()
	write(t, 1, member)
	member.kill()
	empty := dns.open(t, 1, nil).start()
	awaitReason(t, empty, "waiting for peers:8701")
	down := dns.route(member)
	dns.publish("peers", dns.route(empty), down)
	awaitReason(t, empty, down.String())
	member.reopen()
	wantOneCluster(t, member.start(), empty)
}

// The cluster rejects the new node, and then its only member drops out of DNS.
func TestBootstrap_RemembersExistingCluster(t *testing.T) {
	t.Parallel()
	dns := newFakeDNS()
	cfg := testConfig(t)
	cfg.Name = "taken"
	member := open(t, nil, cfg).start()
	waitReady(t, member)
	empty := dns.open(t, 1, func(c *cluster.Config) { c.Name = cfg.Name })
	self := dns.route(empty)
	dns.publish("peers", self, dns.route(member))
	awaitReason(t, empty.start(), "cannot join cluster "+member.ClusterID())
	dns.mu.Lock()
	dns.names["peers"] = []netip.Addr{self}
	dns.mu.Unlock()
	awaitReason(t, empty, "waiting for cluster "+member.ClusterID())
}

// The node that would propose reaches all its join addresses, but another node does not.
func TestBootstrap_WaitsForJoinAddressOfOtherNode(t *testing.T) {
	t.Parallel()
	dns := newFakeDNS()
	nodes := []*node{dns.open(t, 1, nil), dns.open(t, 1, nil)}
	slices.SortFunc(nodes, func(a, b *node) int { return strings.Compare(a.NodeID(), b.NodeID()) })
	proposer, objector := nodes[0], nodes[1]
	objector.kill()
	objector.cfg.Join = []string{"peers:8701", "late:8701"}
	objector.reopen()
	dns.publish("peers", dns.route(proposer), dns.route(objector))
	objector.start()
	awaitReason(t, proposer.start(), "waiting for node "+objector.NodeID())
	dns.publish("late", dns.route(proposer))
	wantOneCluster(t, proposer, objector)
}

// Another node has accepted a proposal, so its cluster may exist at any moment.
func TestBootstrap_WaitsForFormingCluster(t *testing.T) {
	t.Parallel()
	forming := newNodes(t, nil, 2)
	forming[0].kill()
	identity := identityOf(t, forming[0])
	identity["proposal"] = proposalOf("forming", forming...)
	writeIdentity(t, forming[0], identity)
	forming[0].reopen()
	forming[0].start()
	cfg := testConfig(t)
	cfg.Join = []string{forming[0].PeerAddress()}
	late := open(t, nil, cfg).start()
	awaitReason(t, late, "is forming")
	wantOneCluster(t, forming[0], forming[1].start(), late)
}

// The node has an IPv6 address but listens on IPv4 only.
func TestBootstrap_NeedsOneAddressFamily(t *testing.T) {
	t.Parallel()
	dns := newFakeDNS()
	n := dns.open(t, 1, nil)
	dns.publish("peers", netip.MustParseAddr("2001:db8::1"), dns.route(n))
	write(t, 1, n.start())
}

func TestGossip_WaitsForAdvertisedName(t *testing.T) {
	t.Parallel()
	dns, logs := newFakeDNS(), new(logBuffer)
	n := dns.open(t, 1, func(c *cluster.Config) {
		c.Join, c.GossipAdvertise, c.Logger = nil, "self:0", slog.New(slog.NewTextHandler(logs, nil))
	}).start()
	write(t, 1, n)
	n.kill()
	n.reopen()
	write(t, 2, n.start()) // a member starts gossip in Start
	if !logs.has("level=WARN", "the name self cannot be resolved") {
		t.Error("the log does not report the unresolved name")
	}
	dns.publish("self", netip.MustParseAddr("127.0.0.1"))
	testutil.Eventually(t, "the gossip address in the member record", func() bool {
		return strings.HasPrefix(n.Members()[0].GossipAddress, "127.0.0.1:")
	})
}
