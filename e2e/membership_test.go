package e2e_test

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// A follower loses its disk, and then the leader goes down. The wiped node restarts at its old address and finds one
// node with data. It has lost its votes and acknowledgements, so it must not form a quorum with that node, which could
// elect a leader that lacks acknowledged writes. When the leader returns, the wiped node joins under a new ID and
// becomes a voter.
func TestMembership_WipedNodeGetsNewID(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admin := c.admin()
	service := c.service(admin)
	key := c.must(0, http.StatusCreated, trustedLogin(service, "ada", nil)).body.Key
	leader := c.leader(admin)
	wiped, other := (leader+1)%3, (leader+2)%3
	old := c.idOf(wiped, admin)

	c.nodes[wiped].kill()
	c.nodes[leader].kill()
	if err := os.RemoveAll(c.nodes[wiped].dir); err != nil {
		t.Fatal(err)
	}
	c.nodes[wiped].start()
	c.awaitAlive(wiped)
	for _, node := range []int{other, wiped} { // each responds after several elections, which must all fail
		a := c.must(node, http.StatusServiceUnavailable, trustedLogin(service, "ada", nil))
		if a.body.Code != "no_quorum" && a.body.Code != "unavailable" {
			t.Errorf("%s without a majority: %s", c.nodes[node].name, a.text)
		}
	}

	c.nodes[leader].start()
	c.awaitReady()
	members := c.awaitMembers(wiped, admin, "leader", "follower", "follower")
	if slices.ContainsFunc(members, func(m member) bool { return m.ID == old }) {
		t.Errorf("the old id %s is still a member: %+v", old, members)
	}
	if id := c.idOf(wiped, admin); id == old {
		t.Errorf("the node came back under its old id %s", old)
	}
	c.must(wiped, http.StatusOK, check(key))

	c.nodes[c.leader(admin)].kill()
	c.must(wiped, http.StatusOK, check(key))
	for i, s := range c.nodes {
		if s.hasExited() {
			s.start()
			s.awaitReady()
			c.must(i, http.StatusOK, check(key))
		}
	}
}

// awaitAlive waits until node i responds at all.
func (c *cluster) awaitAlive(i int) {
	c.t.Helper()
	l := newHTTPConn(c.nodes[i].api)
	defer l.close()
	testutil.Eventually(c.t, c.nodes[i].name+" to respond", func() error {
		_, err := l.expect(http.StatusOK, request{method: http.MethodGet, path: "/livez"})
		return err
	})
}

// A node joins a running cluster, becomes a voter that quorum depends on, and is removed again.
func TestMembership_JoinAndRemove(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admin := c.admin()
	service := c.service(admin)
	key := c.must(0, http.StatusCreated, trustedLogin(service, "ada", nil)).body.Key

	fourth := c.allocateNode()
	c.configure(3, c.peers()[:3], 0)
	fourth.start()
	fourth.awaitReady()
	c.must(3, http.StatusOK, check(key))
	c.awaitMembers(3, admin, "leader", "follower", "follower", "follower")
	if n := c.mustStatus(3, admin).FailuresTolerated; n != 1 {
		t.Errorf("four voters tolerate %d failures, want 1", n)
	}

	// The quorum of four is three: with one of the first three down, the fourth is needed.
	leader := c.leader(admin)
	dead := slices.Index([]bool{leader != 0, leader != 1, leader != 2}, true)
	c.nodes[dead].kill()
	c.must(3, http.StatusCreated, trustedLogin(service, "ada", nil))
	c.nodes[dead].start()
	c.nodes[dead].awaitReady()
	c.awaitMembers(0, admin, "leader", "follower", "follower", "follower")

	id := c.idOf(3, admin)
	c.must(1, http.StatusNoContent, remove("/v1/cluster/members/"+id, admin))
	members := c.awaitMembers(0, admin, "leader", "follower", "follower")
	if slices.ContainsFunc(members, func(m member) bool { return m.ID == id }) {
		t.Errorf("the removed node is still a member: %+v", members)
	}
	c.awaitRemoved(fourth, key)
	c.must(0, http.StatusOK, check(key))
	if n := c.mustStatus(0, admin).FailuresTolerated; n != 1 {
		t.Errorf("three voters tolerate %d failures, want 1", n)
	}
}

// Two of five nodes get SIGTERM together under load, as in a scale-down, and return with their data.
func TestMembership_LeaveOnShutdown(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 5, func(_ int, settings fields) { settings["cluster"].(fields)["leave_on_shutdown"] = true })
	admin := c.admin()
	l := startLoad(t,
		loadOptions{service: c.service(admin), targets: c.apis()[:3], clients: 3, pause: 50 * time.Millisecond})
	id, leaving := c.idOf(4, admin), c.nodes[3:]
	for _, s := range leaving {
		s.signal(syscall.SIGTERM)
	}
	for _, s := range leaving {
		if code := s.awaitExit(); code != 0 {
			t.Errorf("%s exited with code %d", s.name, code)
		}
	}
	c.awaitMembers(0, admin, "leader", "follower", "follower")
	for _, s := range leaving {
		s.start()
	}
	c.awaitReady()
	c.awaitMembers(0, admin, "leader", "follower", "follower", "follower", "follower")
	if got := c.idOf(4, admin); got != id {
		t.Errorf("the node returned as %s, want its id %s", got, id)
	}
	l.verify(c, admin)
}

// awaitRemoved waits until a removed node reports that it is not ready, and checks that it serves no stale reads.
func (c *cluster) awaitRemoved(s *server, key string) {
	c.t.Helper()
	l := newHTTPConn(s.api)
	defer l.close()
	testutil.Eventually(c.t, s.name+" to know that it is out", func() error {
		if s.hasExited() {
			return nil
		}
		// It becomes unready when it loses its vote, and stops serving when it learns of its removal.
		for _, r := range []request{ready(), check(key)} {
			if a, err := l.do(r); err == nil && a.status != http.StatusServiceUnavailable {
				return fmt.Errorf("%s responds with %d %s", r.path, a.status, a.text)
			}
		}
		return nil
	})
}

// idOf returns the ID of node i.
func (c *cluster) idOf(i int, admin string) string {
	c.t.Helper()
	return c.mustStatus(i, admin).NodeID
}

func (c *cluster) mustStatus(i int, admin string) body {
	c.t.Helper()
	return c.must(i, http.StatusOK, clusterStatus(admin)).body
}

// Two clusters with the same name and gossip key restart with each other's addresses in their join lists. They stay
// separate.
func TestMembership_ClustersDoNotMerge(t *testing.T) {
	t.Parallel()
	a, b := startCluster(t, 3, nil), startCluster(t, 3, nil)
	type side struct {
		c          *cluster
		admin, key string
		id         string
	}
	var sides []side
	for _, c := range []*cluster{a, b} {
		admin := c.admin()
		key := c.must(1, http.StatusCreated, trustedLogin(c.service(admin), "ada", nil)).body.Key
		sides = append(sides, side{c, admin, key, c.mustStatus(0, admin).ClusterID})
	}
	if sides[0].id == sides[1].id {
		t.Fatalf("both clusters have the id %s", sides[0].id)
	}
	everyone := append(a.peers(), b.peers()...)
	for _, s := range sides {
		for i, node := range s.c.nodes {
			node.kill()
			s.c.configure(i, everyone, 3)
		}
	}
	for i := range 3 { // alternating, so the clusters meet while incomplete
		a.nodes[i].start()
		b.nodes[i].start()
	}
	for i, s := range sides {
		s.c.awaitReady()
		s.c.awaitMembers(0, s.admin, "leader", "follower", "follower")
		outsider := sides[1-i]
		for at := range s.c.nodes {
			if err := s.c.checkSeparate(at, s.admin, s.id); err != nil {
				t.Error(err)
			}
			s.c.must(at, http.StatusOK, check(s.key))
			s.c.must(at, http.StatusUnauthorized, check(outsider.key))
		}
	}

	// Each cluster rejects a request to add a node of the other.
	for i, s := range sides {
		outsider := sides[1-i].c.nodes[0].peer
		l := newHTTPConn(s.c.nodes[0].api)
		defer l.close()
		reply, err := l.do(
			request{method: http.MethodPost, path: "/v1/cluster/members", key: s.admin, body: fields{"peer_address": outsider}},
		)
		if err != nil || reply.status != http.StatusConflict {
			t.Errorf("to take in a node of another cluster: %d %s, %v; want 409", reply.status, reply.text, err)
		}
		if err := s.c.checkSeparate(0, s.admin, s.id); err != nil {
			t.Error(err)
		}
	}
}

// checkSeparate checks that node i sees this cluster ID and only its own cluster's members.
func (c *cluster) checkSeparate(i int, admin, id string) error {
	status, err := c.status(i, admin)
	if err != nil {
		return err
	}
	var peers []string
	for _, m := range status.Members {
		peers = append(peers, m.PeerAddress)
	}
	want := c.peers()
	slices.Sort(peers)
	slices.Sort(want)
	if status.ClusterID != id || !slices.Equal(peers, want) {
		return fmt.Errorf("%s sees cluster %s of %v, want %s of %v", c.nodes[i].name, status.ClusterID, peers, id, want)
	}
	return nil
}
