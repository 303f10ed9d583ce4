package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

// auditLine is the part of an audit line that these tests read.
type auditLine struct {
	Event     string
	Index     uint64
	Position  int
	User      string
	SessionID string `json:"session_id"`
	ClientIP  string `json:"client_ip"`
	Cause     string
	Reason    string
	Count     uint64
	Actor     string
	FromIndex uint64 `json:"from_index"`
	ToIndex   uint64 `json:"to_index"`
}

// withAuditLog gives node i its own audit file.
func withAuditLog(dir, nodes string) func(int, *node.Config) {
	return func(i int, c *node.Config) {
		c.Audit = audit.Config{File: auditFile(dir, i), Nodes: nodes}
	}
}

func auditFile(dir string, i int) string { return filepath.Join(dir, fmt.Sprintf("audit-%d.log", i)) }

func auditLines(t *testing.T, path string) (lines []auditLine) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for text := range bytes.Lines(text) {
		var l auditLine
		if err := json.Unmarshal(text, &l); err != nil {
			t.Fatalf("%s holds %q: %v", path, text, err)
		}
		lines = append(lines, l)
	}
	return lines
}

// awaitAudit waits until an audit file has a line that ok accepts.
func awaitAudit(t *testing.T, path string, what string, ok func(auditLine) bool) {
	t.Helper()
	testutil.Eventually(t, what, func() error {
		if slices.ContainsFunc(auditLines(t, path), ok) {
			return nil
		}
		return fmt.Errorf("%s does not hold it", path)
	})
}

// The audit log is byte-identical on every node, across restarts, and records what was done.
func TestAudit_IdenticalOnEveryNode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startCluster(t, 3, withAuditLog(dir, audit.AllNodes))
	sessions := runAuditScenario(t, c)
	for i := range c.nodes {
		c.stop(i)
		c.start(i)
		c.awaitReady(i)
	}
	last := c.admin(1)
	checked, err := c.nodes[1].Peek(t.Context(), last)
	if err != nil {
		t.Fatal(err)
	}
	var want []byte
	for i := range c.nodes {
		awaitAudit(
			t,
			auditFile(dir, i),
			"the last login",
			func(l auditLine) bool { return l.SessionID == checked.Session.ID.String() },
		)
		text, err := os.ReadFile(auditFile(dir, i))
		if err != nil {
			t.Fatal(err)
		}
		if want == nil {
			want = text
		}
		if !bytes.Equal(text, want) {
			t.Errorf(`node %d's audit log is
%s
node 1's
%s`, i+1, text, want)
		}
	}
	reported := map[string]bool{}
	for _, l := range auditLines(t, auditFile(dir, 0)) {
		reported[strings.Join([]string{l.Event, l.User, l.Cause + l.Reason, l.Actor}, " ")] = true
		if (l.Event == "login" && l.ClientIP == "") || l.Event == "gap" {
			t.Errorf("got the line %+v", l)
		}
		delete(sessions, l.SessionID)
	}
	for _, want := range []string{
		"user_created admin  ", "policy_created   ", "login admin  admin", "user_created app  admin", "login ada  app",
		"session_ended ada logout ada", "session_ended ada revoked admin",
		"login_failed ada wrong_password ", "login_failed  unknown_user ", "login_failed bob user_disabled ",
		"user_changed bob  admin", "user_sessions_revoked ada  admin",
		"session_ended ada user ", "user_deleted bob  admin", "policy_changed   admin",
	} {
		if !reported[want] {
			t.Errorf("no line reports %q; got %v", want, reported)
		}
	}
	if len(sessions) > 0 || strings.Contains(string(want), "misplaced-password") ||
		strings.Contains(string(want), "right-password") {
		t.Errorf("sessions without a line: %v; or a password in\n%s", sessions, want)
	}
}

// runAuditScenario performs auditable operations and returns the ids of all sessions.
func runAuditScenario(t *testing.T, c *testCluster) map[string]bool {
	t.Helper()
	ctx, sessions := t.Context(), map[string]bool{}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	admin, service := c.admin(0), c.service(1)
	trust := func() session.IssuedSession {
		issued, err := c.nodes[2].Login(
			ctx,
			service,
			session.Login{User: "ada", Trusted: true, ClientAddress: service.Address},
		)
		must(err)
		sessions[issued.Session.ID.String()] = true
		return issued
	}
	_, err := c.nodes[0].Logout(ctx, with(trust().Key))
	must(err)
	_, err = c.nodes[1].RevokeSession(ctx, admin, trust().Session.ID)
	must(err)
	trust()
	_, err = c.nodes[2].RevokeUserSessions(ctx, admin, "ada", session.UserSessionFilter{})
	must(err)
	for _, name := range []string{"ada", "bob"} {
		_, err = c.nodes[0].CreateUser(ctx, admin, session.NewUser{Name: name, Password: "right-password"})
		must(err)
	}
	disabled := true
	_, err = c.nodes[0].UpdateUser(ctx, admin, "bob", session.UserChange{Disabled: &disabled})
	must(err)
	for name, password := range map[string]string{"ada": "wrong-password", "misplaced-password": "x",
		"bob": "right-password"} {
		if _, err := c.nodes[1].Login(ctx, from("192.0.2.9"), session.Login{User: name, Password: password}); session.CodeOf(
			err,
		) != session.CodeUnauthenticated {
			t.Fatalf("login of %s: %v", name, err)
		}
	}
	// Failed logins are reported asynchronously.
	for _, reason := range []string{"wrong_password", "unknown_user", "user_disabled"} {
		path := c.auditPath(0)
		awaitAudit(t, path, reason, func(l auditLine) bool { return l.Reason == reason && l.ClientIP == "192.0.2.9" })
	}
	_, err = c.nodes[0].DeleteUser(ctx, admin, "bob")
	must(err)
	idle := 2 * policyfield.DefaultIdleTimeout
	_, err = c.nodes[2].PatchPolicy(ctx, admin, "default", session.PolicyChange{IdleTimeout: &idle})
	must(err)
	return sessions
}

// auditPath returns the path of node i's audit file.
func (c *testCluster) auditPath(i int) string {
	var config node.Config
	c.setup(i, &config)
	return config.Audit.File
}

// With nodes=leader, the nodes' files together hold each login once, across transfers, leader failures and restarts.
func TestAudit_LeaderOnlyWritesEachLineOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startCluster(t, 3, withAuditLog(dir, audit.LeaderOnly))
	if page, err := c.nodes[0].History(t.Context(), operator, session.HistoryQuery{}); err != nil || !page.LeaderOnly {
		t.Errorf("the history does not report that it is partial: %v", err)
	}
	want := map[string]bool{}
	for round := range 6 {
		for i := range c.nodes {
			checked, err := c.nodes[i].Peek(t.Context(), c.admin(i))
			if err != nil {
				t.Fatal(err)
			}
			want[checked.Session.ID.String()] = true
		}
		leader := c.leader()
		if round%2 == 0 {
			c.stop(leader)
			c.login((leader+1)%3, "admin", adminPassword)
			c.start(leader)
			c.awaitReady(leader)
		} else if _, err := c.nodes[leader].TransferLeadership(t.Context(), operator, ""); err != nil {
			t.Logf("transfer: %v", err)
		}
	}
	for i := range c.nodes {
		c.stop(i) // which writes the rest
	}
	seen, files := map[string]int{}, 0
	for i := range c.nodes {
		lines := auditLines(t, auditFile(dir, i))
		if len(lines) > 0 {
			files++
		}
		for _, l := range lines {
			seen[fmt.Sprint(l.Index, "/", l.Position)]++
			delete(want, l.SessionID)
		}
	}
	for place, n := range seen {
		if n != 1 {
			t.Errorf("line %s is there %d times", place, n)
		}
	}
	if len(want) > 0 || files < 2 {
		t.Errorf("logins without a line: %v; %d nodes wrote", want, files)
	}
}

// A node that receives a snapshot instead of entries writes one gap line. Its own snapshots cause none.
func TestAudit_SnapshotLeavesOneGap(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	trailingBytes := uint64(1)
	c := startCluster(t, 3, func(i int, config *node.Config) {
		withAuditLog(dir, audit.AllNodes)(i, config)
		config.Cluster.SnapshotCommands, config.Cluster.TrailingBytes = 20, trailingBytes
	})
	service := c.service(0)
	away := (c.leader() + 1) % 3
	c.stop(away)
	up := (away + 1) % 3
	var last session.IssuedSession
	makeSome := func() {
		t.Helper()
		for range 60 {
			issued, err := c.nodes[up].Login(t.Context(), service, session.Login{User: "ada", Trusted: true})
			if err != nil {
				t.Fatal(err)
			}
			last = issued
		}
	}
	// A compaction retains at least 64 entries, so the awaited snapshots must lie further beyond the absent node's log.
	makeSome()
	makeSome()
	for range 2 { // the log is truncated after one snapshot and before the next
		status, err := c.nodes[up].ClusterStatus(t.Context(), operator)
		if err != nil {
			t.Fatal(err)
		}
		makeSome()
		for i := range c.nodes {
			if i != away {
				awaitSnapshot(t, c.dirs[i], status.Applied)
			}
		}
	}
	makeSome()
	// From here on the log is retained. Otherwise a node that is slow for a moment needs another snapshot, and rightly
	// reports another gap.
	trailingBytes = node.DefaultConfig().Cluster.TrailingBytes
	for i := range c.nodes {
		if i != away {
			c.stop(i)
			c.start(i)
			c.awaitReady(i)
		}
	}
	c.start(away)
	c.awaitReady(away)
	makeSome()
	for i := range c.nodes {
		awaitAudit(
			t,
			auditFile(dir, i),
			"the last login",
			func(l auditLine) bool { return l.SessionID == last.Session.ID.String() },
		)
		c.stop(i)
		c.start(i)
	}
	whole := auditLines(t, auditFile(dir, up))
	whole = slices.DeleteFunc(whole, func(l auditLine) bool { return l.Event == "gap" })
	for i := range c.nodes {
		lines, gaps := auditLines(t, auditFile(dir, i)), 0
		var explained []auditLine
		for _, l := range lines {
			if l.Event != "gap" {
				explained = append(explained, l)
				continue
			}
			gaps++
			for _, w := range whole {
				if l.FromIndex <= w.Index && w.Index <= l.ToIndex {
					explained = append(explained, w)
				}
			}
		}
		if wantGaps := map[bool]int{true: 1}[i == away]; gaps != wantGaps {
			t.Errorf("node %d has %d gaps, want %d", i+1, gaps, wantGaps)
		}
		if n := min(len(explained), len(whole)); !slices.Equal(explained[:n], whole[:n]) || n < 300 {
			t.Errorf(
				"node %d: lines and gaps do not cover the whole audit log: %d lines, %d in the whole",
				i+1,
				len(explained),
				len(whole),
			)
		}
	}
}

// Standard output is a pipe that is not read for a while. Logins continue, and a gap counts the missing ones.
func TestAudit_BlockedOutputLeavesGap(t *testing.T) {
	t.Parallel()
	r, w := io.Pipe()
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.Audit = audit.Config{File: audit.Stdout, Output: w, QueueLines: 32}
	})
	defer r.Close()
	const logins = 100
	for range logins {
		if _, err := c.nodes[0].Login(t.Context(), operator, session.Login{User: "ada", Trusted: true}); err != nil {
			t.Fatal(err)
		}
	}
	var written uint64
	var l auditLine
	for lines := json.NewDecoder(r); l.Event != "gap"; {
		if l.Event == "login" {
			written++
		}
		l = auditLine{}
		if err := lines.Decode(&l); err != nil {
			t.Fatal(err)
		}
	}
	if l.Reason != "queue_full" || written+l.Count != logins {
		t.Errorf("%d of %d logins were written, and then %+v", written, logins, l)
	}
}

// awaitSnapshot waits until the data directory holds a snapshot with an index greater than after.
func awaitSnapshot(t *testing.T, dir string, after uint64) {
	t.Helper()
	testutil.Eventually(t, "a snapshot", func() error {
		found, err := filepath.Glob(filepath.Join(dir, "snapshots", "*"))
		for _, name := range found {
			var term, index uint64
			if n, _ := fmt.Sscanf(filepath.Base(name), "%d-%d-", &term, &index); n == 2 && index > after &&
				filepath.Ext(name) != ".tmp" {
				return nil
			}
		}
		return fmt.Errorf("none behind %d among %v, %v", after, found, err)
	})
}

// A logout is never throttled, so one that changes nothing must not let a user rotate the history away.
func TestAudit_OmitsOwnRevocationsThatEndNoSession(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startCluster(t, 1, withAuditLog(dir, audit.AllNodes))
	one, login := c.nodes[0], session.Login{User: "ada", Password: "right-password"}
	_, err := one.CreateUser(t.Context(), operator, session.NewUser{Name: login.User, Password: login.Password})
	if err != nil {
		t.Fatal(err)
	}
	var last session.IssuedSession
	for range 2 {
		if last, err = one.Login(t.Context(), from("192.0.2.1"), login); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		_, err = one.RevokeUserSessions(t.Context(), with(last.Key), "ada", session.UserSessionFilter{ExceptCurrent: true})
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err = one.RevokeUserSessions(t.Context(), operator, "ada", session.UserSessionFilter{Permanent: true})
	if err != nil {
		t.Fatal(err)
	}
	c.stop(0)
	var counts []uint64
	for _, l := range auditLines(t, auditFile(dir, 0)) {
		if l.Event == "user_sessions_revoked" {
			counts = append(counts, l.Count)
		}
	}
	if want := []uint64{1, 0}; !slices.Equal(counts, want) {
		t.Errorf("got lines with the counts %v, want %v: the user's first revocation, and the operator's", counts, want)
	}
}

// Every failed login is reported, but most only as a count.
func TestAudit_RateLimitsFailedLogins(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startCluster(t, 1, withAuditLog(dir, audit.AllNodes))
	c.freeze() // each second allows more lines
	const attempts = 400
	for range attempts {
		if _, err := c.nodes[0].Login(t.Context(), from("192.0.2.9"), session.Login{User: "admin",
			Password: "wrong-password"}); err == nil {
			t.Fatal("logged in")
		}
	}
	c.stop(0) // a graceful stop reports the remaining count
	lines, reported := 0, uint64(0)
	for _, l := range auditLines(t, auditFile(dir, 0)) {
		if l.Event == "login_failed" {
			lines++
			reported += max(1, l.Count)
		}
	}
	if reported != attempts || lines >= attempts/2 {
		t.Errorf("%d attempts produced %d lines, which report %d", attempts, lines, reported)
	}
}

// directoryOfAda knows one user.
type directoryOfAda struct{}

func (directoryOfAda) Name() string        { return "directory" }
func (directoryOfAda) GrantsRoles() bool   { return false }
func (directoryOfAda) MaxConcurrency() int { return 8 }
func (directoryOfAda) Close()              {}

func (directoryOfAda) Authenticate(_ context.Context, user, password string) (auth.GrantedPermissions, error) {
	if user != "ada" || password != "right" {
		return auth.GrantedPermissions{}, auth.ErrRejected
	}
	return auth.GrantedPermissions{}, nil
}

func TestAudit_NamesDirectoryUserInFailedLogin(t *testing.T) {
	t.Parallel()
	dir, ctx := t.TempDir(), t.Context()
	c := startCluster(t, 1, func(i int, c *node.Config) {
		withAuditLog(dir, audit.AllNodes)(i, c)
		c.Authenticators = []auth.Authenticator{directoryOfAda{}}
	})
	issued, err := c.nodes[0].Login(ctx, from("192.0.2.9"), session.Login{User: "ada", Password: "right"})
	if err == nil {
		_, err = c.nodes[0].Logout(ctx, contract.Call{Key: issued.Key}) // which removes the user's record
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, user := range []string{"ada", "a misplaced password"} {
		if _, err := c.nodes[0].Login(ctx, from("192.0.2.9"), session.Login{User: user, Password: "wrong"}); err == nil {
			t.Fatal("logged in")
		}
	}
	c.stop(0) // waits for the reports
	var named []string
	for _, l := range auditLines(t, auditFile(dir, 0)) {
		if l.Event == "login_failed" {
			named = append(named, l.User)
		}
	}
	slices.Sort(named)
	if want := []string{"", "ada"}; !slices.Equal(named, want) {
		t.Errorf("got failed logins of %q, want %q", named, want)
	}
}

// The service and the audit log learn that the user is disabled, not that the user is an admin.
func TestTrustedLogin_DisabledUser(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withAuditLog(t.TempDir(), audit.AllNodes))
	ctx, disabled := t.Context(), true
	if _, err := c.nodes[0].CreateUser(ctx, c.admin(0), session.NewUser{Name: "bob", Disabled: disabled}); err != nil {
		t.Fatal(err)
	}
	_, err := c.nodes[0].Login(ctx, c.service(0), session.Login{User: "bob", Trusted: true})
	if session.CodeOf(err) != session.CodeForbidden || !strings.Contains(err.Error(), "this user is disabled") {
		t.Errorf("got %v, want that the user is disabled", err)
	}
	awaitAudit(t, c.auditPath(0), "the rejection", func(l auditLine) bool {
		return l.Event == "login_failed" && l.User == "bob" && l.Reason == "user_disabled"
	})
}
