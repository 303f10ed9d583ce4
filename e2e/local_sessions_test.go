package e2e_test

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
)

// withLocalSessions makes sessions node-local and enables the FairCom and NetX protocols.
func withLocalSessions(_ int, settings fields) {
	settings["storage"] = fields{"shared_sessions": false}
	settings["protocols"] = fields{"faircom": true, "netx": true, "netx_path": "/x7/v1.2/json"}
}

// Three nodes share users but not sessions, over all protocols and across kill -9.
func TestLocalSessions_ThreeNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withLocalSessions)
	admin, second := c.admin(), c.must(1, http.StatusCreated, logIn(adminName, adminPassword)).body.Key
	c.must(0, http.StatusCreated, newProtocolUser(admin, protocolPassword))
	c.must(1, http.StatusUnauthorized, clusterStatus(admin))

	key := c.must(0, http.StatusCreated, logIn(protocolUser, protocolPassword)).body.Key
	c.must(0, http.StatusOK, check(key))
	c.must(1, http.StatusUnauthorized, check(key))
	c.must(2, http.StatusUnauthorized, check(key))
	here := c.must(0, http.StatusOK, sessionsOf(admin, protocolUser, "")).body
	there := c.must(1, http.StatusOK, sessionsOf(second, protocolUser, "")).body
	status := c.must(0, http.StatusOK, clusterStatus(admin)).body
	if len(here.Items) != 1 || here.OfNode != status.NodeID || len(there.Items) != 0 || there.OfNode == "" ||
		there.OfNode == here.OfNode ||
		status.OfNode != status.NodeID {
		t.Errorf(
			"%d sessions of %q, %d of %q; the status is of %q at %q",
			len(here.Items),
			here.OfNode,
			len(there.Items),
			there.OfNode,
			status.OfNode,
			status.NodeID,
		)
	}
	shown := command{args: []string{"session", "list", "--socket", filepath.Join(c.nodes[0].dir, "operator.sock")}}.run(t)
	if shown.code != 0 || !strings.Contains(shown.stdout, protocolUser) ||
		!strings.Contains(shown.stdout, "of node "+status.NodeID+" only") {
		t.Errorf("session list: %+v", shown)
	}

	netXKey, _ := decodeAs[netXResponse](t, c.must(0, http.StatusOK, netX("authenticate", protocolUser,
		protocolPassword)).text).Result.(string)
	if at0, at1 := c.netXValid(0, netXKey), c.netXValid(1, netXKey); at0 != true || at1 != false {
		t.Errorf("NetX's key: valid %v where it was made, %v elsewhere", at0, at1)
	}
	token := decodeAs[fairComResponse](
		t,
		c.must(
			1,
			http.StatusOK,
			fairCom("createSession", "", fields{"username": protocolUser, "password": protocolPassword}),
		).text,
	).AuthToken
	if at1, at2 := c.fairComPing(1, token), c.fairComPing(2, token); at1 != 0 || at2 != 12031 {
		t.Errorf("FairCom's token: ping %d where it was made, %d elsewhere", at1, at2)
	}

	c.nodes[0].kill()
	c.nodes[0].start()
	c.nodes[0].awaitReady()
	c.must(0, http.StatusOK, check(key))
	c.must(0, http.StatusOK, check(admin))
	c.must(1, http.StatusUnauthorized, check(key))
	if valid := c.netXValid(0, netXKey); valid != true {
		t.Errorf("NetX's key after kill -9: valid %v", valid)
	}

	disable := request{
		method: http.MethodPatch,
		path:   "/v1/users/" + protocolUser,
		key:    second,
		body:   fields{"disabled": true},
	}
	c.must(1, http.StatusOK, disable)
	c.must(0, http.StatusUnauthorized, check(key))
	if valid, ping := c.netXValid(0, netXKey), c.fairComPing(1, token); valid != false || ping != 12031 {
		t.Errorf("of a disabled user: NetX's key valid %v, FairCom's token ping %d", valid, ping)
	}
}

func (c *cluster) netXValid(i int, key string) any {
	c.t.Helper()
	return decodeAs[netXResponse](c.t, c.must(i, http.StatusOK, netX("validateSession", key)).text).Result
}

func (c *cluster) fairComPing(i int, token string) int {
	c.t.Helper()
	return decodeAs[fairComResponse](c.t, c.must(i, http.StatusOK, fairCom("pingSession", token, nil)).text).ErrorCode
}

// A joining node with a different setting exits with an explanation. An existing member may change its setting and is
// warned about the others.
func TestLocalSessions_SettingMismatch(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	admin := c.admin()
	c.changes = withLocalSessions
	late := c.allocateNode()
	c.configure(3, c.peers(), 0)
	late.start()
	if code := late.awaitExit(); code != 1 || !strings.Contains(late.log(), "storage.shared_sessions: false") ||
		!strings.Contains(late.log(), "storage.shared_sessions: true") {
		t.Errorf("exit code %d, log:\n%s", code, late.log())
	}
	late.kill() // it should have exited
	c.nodes = c.nodes[:3]
	c.awaitMembers(0, admin, "leader", "follower", "follower")
	c.nodes[2].terminate()
	c.configure(2, c.peers(), 3)
	c.nodes[2].start()
	c.nodes[2].awaitReady()
	for i := range c.nodes {
		c.must(i, http.StatusOK, check(admin))
	}
	own := c.must(2, http.StatusCreated, logIn(adminName, adminPassword)).body.Key
	c.must(2, http.StatusOK, check(own))
	c.must(0, http.StatusUnauthorized, check(own))
}
