package node_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// A single node with a full disk serves reads, rejects logins with the reason, and recovers when there is space.
func TestFullDisk_SingleNodeServesReads(t *testing.T) {
	t.Parallel()
	const full, empty = 15 << 20, 1 << 30
	var free atomic.Uint64
	free.Store(empty)
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
	one, app := c.nodes[0], c.service(0)
	stays, goes := c.trustedLogin(app, 0, ""), c.trustedLogin(app, 0, "")
	logIn := func() error {
		_, err := one.Login(t.Context(), app, session.Login{User: "ada", Trusted: true})
		return err
	}

	free.Store(full)
	testutil.Eventually(t, "logins are rejected because of the disk", func() error {
		err := logIn()
		if session.CodeOf(err) != session.CodeUnavailable || !strings.Contains(err.Error(), "15 MiB are free") {
			return fmt.Errorf("got %w", err)
		}
		return nil
	})
	if _, err := one.Peek(t.Context(), with(stays.Key)); err != nil {
		t.Errorf("a check: %v", err)
	}
	delegation := session.DelegationRequest{Label: "backup"}
	if _, err := one.Delegate(t.Context(), with(stays.Key), delegation); !errors.Is(err, contract.ErrNoSpace) {
		t.Errorf("a delegation: %v, want ErrNoSpace", err)
	}
	if _, err := one.Logout(t.Context(), with(goes.Key)); err != nil {
		t.Errorf("a logout: %v", err)
	}
	if err := one.Ready(false); err != nil {
		t.Errorf("the node should stay ready, because it serves reads: %v", err)
	}

	free.Store(empty)
	testutil.Eventually(t, "logins succeed again", logIn)
}

// Ticks are in no caller's share, and an application can make a key expire in every moment.
func TestFullDisk_ExpiryTakesFewEntries(t *testing.T) {
	t.Parallel()
	const keys, spacingMS, minTickInterval = 200, 10, 400 * time.Millisecond
	var free atomic.Uint64
	free.Store(1 << 30)
	registry := prometheus.NewRegistry()
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.Cluster.Faults.FreeBytes, config.Registerer = free.Load, registry
	})
	shop := c.namedApplication(t, "shop")(0)
	var set, expire contract.Transaction
	for n := range keys {
		key, ttl := strconv.Itoa(n), strconv.Itoa((n+1)*spacingMS)
		set.Commands = append(set.Commands, contract.Command{Name: "set", Args: []string{key, "v"}})
		expire.Commands = append(expire.Commands, contract.Command{Name: "pexpire", Args: []string{key, ttl}})
	}
	if err := shop.Exec(t.Context(), []contract.Transaction{set})[0].Err; err != nil {
		t.Fatal(err)
	}
	free.Store(15 << 20)
	testutil.Eventually(t, "a rejected write", func() bool { return execCommand(t, shop, "set", "other", "v") != nil })

	began, before := time.Now(), series(t, registry, "hydrastore_ticks_total", "")
	if err := shop.Exec(t.Context(), []contract.Transaction{expire})[0].Err; err != nil {
		t.Fatal(err)
	}
	exists := contract.Transaction{Commands: []contract.Command{{Name: "exists", Args: []string{strconv.Itoa(keys - 1)}}}}
	testutil.Eventually(t, "the expiry of the last key", func() bool {
		result := shop.Exec(t.Context(), []contract.Transaction{exists})[0]
		return result.Err == nil && result.Replies[0].Int == 0
	})
	ticks := series(t, registry, "hydrastore_ticks_total", "") - before
	if limit := float64(time.Since(began)/minTickInterval) + 1; ticks > limit {
		t.Errorf("got %v ticks, want at most %v", ticks, limit)
	}
}

const auditDiskBytes = 1 << 30

// startWithStoppedAuditFile starts a node whose disk has space for logins, but not for the audit file beside its data.
// The line of a login by ada waits.
func startWithStoppedAuditFile(t *testing.T, free *atomic.Uint64) (c *testCluster, file string) {
	t.Helper()
	free.Store(250 << 20)
	registry := prometheus.NewRegistry()
	c = startCluster(t, 1, func(_ int, config *node.Config) {
		config.Cluster.Faults.FreeBytes, config.Registerer = free.Load, registry
		config.Cluster.DiskBytes = auditDiskBytes
		config.Audit.File = filepath.Join(config.Cluster.Dir, "audit.log")
		file = config.Audit.File
	})
	if _, err := c.nodes[0].Login(t.Context(), operator, session.Login{User: "ada", Trusted: true}); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "a failed write to the audit file", func() bool {
		return series(t, registry, "hydrastore_audit_write_failures_total", "") > 0
	})
	return c, file
}

func isLoginOfAda(l auditLine) bool { return l.Event == "login" && l.User == "ada" }

func TestFullDisk_AuditFileLeavesSpaceForLogins(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	_, file := startWithStoppedAuditFile(t, &free)
	if lines := auditLines(t, file); len(lines) > 0 {
		t.Errorf("the audit file has %d lines, want none", len(lines))
	}

	free.Store(auditDiskBytes)
	awaitAudit(t, file, "the login", isLoginOfAda)
}

func TestFullDisk_ShutdownWritesWaitingAuditLines(t *testing.T) {
	t.Parallel()
	c, file := startWithStoppedAuditFile(t, new(atomic.Uint64))
	c.stop(0)
	if lines := auditLines(t, file); !slices.ContainsFunc(lines, isLoginOfAda) {
		t.Errorf("got the lines %v, want the login", lines)
	}
}

func TestFullDisk_HistoryReportsWaitingAuditLines(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	c, _ := startWithStoppedAuditFile(t, &free)
	history := func() session.HistoryPage {
		page, err := c.nodes[0].History(t.Context(), operator, session.HistoryQuery{User: "ada"})
		if err != nil {
			t.Fatal(err)
		}
		return page
	}
	if page := history(); !page.Lagging {
		t.Errorf("got %+v, want a lagging page", page)
	}

	free.Store(auditDiskBytes)
	testutil.Eventually(t, "a complete page", func() bool {
		page := history()
		return !page.Lagging && len(page.Events) > 0
	})
}

// A full disk accepts a pipelined DEL and the SET with which Passport begins a logout, but no other SET.
func TestFullDisk_RedisClientsLogOut(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(1 << 30)
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
	app, err := c.nodes[0].CreateApplication(t.Context(), contract.Call{Operator: true},
		session.Application{Name: "shop", SessionPatterns: []string{"s:{id}"}, UserField: "passport.user"})
	if err != nil {
		t.Fatal(err)
	}
	conn, err := c.nodes[0].OpenKeyspace(t.Context(), contract.Call{Key: app.Key}, "")
	if err != nil {
		t.Fatal(err)
	}
	accepted := func(lines ...string) (ok []bool) {
		var pipeline []contract.Transaction
		for _, line := range lines {
			w := strings.Fields(line)
			pipeline = append(pipeline, contract.Transaction{Commands: []contract.Command{{Name: w[0], Args: w[1:]}}})
		}
		for len(ok) < len(lines) {
			for _, r := range conn.Exec(t.Context(), pipeline[len(ok):]) {
				ok = append(ok, r.Err == nil)
				if r.Err != nil && !strings.Contains(r.Err.Error(), "MiB are free") {
					t.Fatal(r.Err)
				}
			}
		}
		return ok
	}
	const ada, anonymous = ` {"cart":"a","passport":{"user":"ada"}}`, ` {"cart":"a","passport":{}}`
	accepted("set s:1"+ada, "set s:2"+ada, "set s:3"+ada, "set s:4"+anonymous)
	free.Store(15 << 20)
	testutil.Eventually(t, "a rejected write", func() bool { return !accepted("append probe x")[0] })

	got := accepted("set s:5"+ada, "del s:1", "set s:2"+anonymous, "del s:2",
		`set s:3 {"cart":"b","passport":{"user":"ada"}}`, `set s:3 {"flash":"`+strings.Repeat("x", 100)+`"}`, "set s:4 {}",
		"set large "+strings.Repeat("x", 1<<20))
	if want := []bool{false, true, true, true, false, false, false, false}; !slices.Equal(got, want) {
		t.Errorf("accepted %v, want %v", got, want)
	}
	left, err := c.nodes[0].ListSessions(t.Context(), contract.Call{Operator: true}, session.Filter{User: "shop/ada"},
		session.PageRequest{})
	if err != nil || len(left.Items) != 1 {
		t.Errorf("the user has %d sessions (%v), want 1", len(left.Items), err)
	}
}

// Copies add almost nothing to the log. If no snapshot of them fitted, the log could not be compacted any more.
func TestFullDisk_ReserveGrowsWithCopies(t *testing.T) {
	t.Parallel()
	const valueBytes, copies = 100 << 10, 100
	c := startCluster(t, 1, func(_ int, config *node.Config) {
		config.Cluster.Faults.FreeBytes = func() uint64 { return 128<<20 + valueBytes*copies }
	})
	conn := c.application(t)(0)
	if err := execOne(t, conn, "set", "original", strings.Repeat("x", valueBytes)); err != nil {
		t.Fatal(err)
	}
	for i := range copies {
		if err := execOne(t, conn, "copy", "original", fmt.Sprint(i)); err != nil && !errors.Is(err, contract.ErrNoSpace) {
			t.Fatal(err)
		}
	}
	isRejected := func() bool { return errors.Is(execOne(t, conn, "incr", "probe"), contract.ErrNoSpace) }
	testutil.Eventually(t, "a rejected write", isRejected)
}

// Deletions add no data, but their entries would fill a disk on which no snapshot fits.
func TestFullDisk_EachApplicationHasShareOfReserve(t *testing.T) {
	t.Parallel()
	const keys, paddingBytes = 200, 60_000 // together more than a share
	var free atomic.Uint64
	free.Store(1 << 30)
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
	flooder, other := c.namedApplication(t, "shop")(0), c.namedApplication(t, "blog")(0)
	for i := range keys {
		if err := execOne(t, flooder, "set", fmt.Sprint(i), "v"); err != nil {
			t.Fatal(err)
		}
	}
	if err := execOne(t, other, "set", "k", "v"); err != nil {
		t.Fatal(err)
	}
	free.Store(60 << 20)
	testutil.Eventually(t, "a rejected write", func() bool { return execOne(t, other, "incr", "probe") != nil })

	deleted := 0
	deleteNext := func() error {
		return execOne(t, flooder, "del", fmt.Sprint(deleted), strings.Repeat("x", paddingBytes))
	}
	for deleted < keys && deleteNext() == nil {
		deleted++
	}
	if err := deleteNext(); !errors.Is(err, contract.ErrNoSpace) || deleted*paddingBytes < 7<<20 {
		t.Fatalf("after %d deletions: got %v, want ErrNoSpace at about 8 MiB", deleted, err)
	}
	if err := execOne(t, other, "del", "k"); err != nil {
		t.Errorf("the logout of another application: %v", err)
	}

	free.Store(100 << 20) // still nearly full, but a snapshot fits
	testutil.Eventually(t, "a deletion after the next snapshot", deleteNext)
}

// A node writes pending touches in its own commands, which have no limit.
func TestFullDisk_PendingTouchesHaveShareOfReserve(t *testing.T) {
	t.Parallel()
	const savesPerRound, maxRounds = 2000, 8 // a round fits into the queue, and all of them exceed a share
	var free atomic.Uint64
	free.Store(1 << 30)
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
	flooder, other := c.expressSession(0, "shop", 0), c.expressSession(0, "blog", 0)
	free.Store(10 << 20) // a share has 1 MiB
	testutil.Eventually(t, "a rejected write", func() bool { return execOne(t, other.conn, "incr", "probe") != nil })

	var err error
	for err == nil && flooder.saves < savesPerRound*maxRounds {
		err = flooder.saveTimestamp()
		if flooder.saves%savesPerRound == 0 {
			testutil.Eventually(t, "an empty queue", func() bool { return c.nodes[0].TouchesWaiting() == 0 })
		}
	}
	if !errors.Is(err, contract.ErrNoSpace) || flooder.saves < 4000 {
		t.Errorf("after %d touches: got %v, want ErrNoSpace at about 1 MiB", flooder.saves, err)
	}
	if err := other.saveTimestamp(); err != nil {
		t.Errorf("the touch of another application: %v", err)
	}
}

// A subscription with state appends no-ops.
func TestFullDisk_SubscriptionsHaveShareOfReserve(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(1 << 30)
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
	other := c.namedApplication(t, "blog")(0)
	free.Store(4<<20 + 60<<10) // a share has 10 KiB
	testutil.Eventually(t, "a rejected write", func() bool { return execOne(t, other, "incr", "probe") != nil })
	for n := range 100 {
		stream, err := c.nodes[0].Subscribe(t.Context(), operator, session.SubscribeOptions{State: true})
		if errors.Is(err, contract.ErrNoSpace) && n >= 10 {
			return
		}
		if err != nil {
			t.Fatalf("subscription %d: %v", n, err)
		}
		stream.Close()
	}
	t.Error("no subscription was rejected")
}

// The disks of the quorum count, not that of the node which takes the request, nor the fullest one.
func TestFullDisk_SharesShrinkWithFreeSpace(t *testing.T) {
	t.Parallel()
	var free [3]atomic.Uint64
	setFree := func(mib ...uint64) {
		for i := range free {
			free[i].Store(mib[i] << 20)
		}
	}
	setFree(1024, 1024, 1024)
	c := startCluster(t, 3, func(i int, config *node.Config) { config.Cluster.Faults.FreeBytes = free[i].Load })
	flooder, other := c.namedApplication(t, "shop")(0), c.namedApplication(t, "blog")(0)
	publish := func(conn contract.Keyspace, bytes int) error {
		return execOne(t, conn, "publish", "channel", strings.Repeat("x", bytes))
	}
	awaitRejection := func(conn contract.Keyspace) {
		t.Helper()
		testutil.Eventually(t, "a rejected message", func() bool { return errors.Is(publish(conn, 1), contract.ErrNoSpace) })
	}
	setFree(1024, 60, 2)
	testutil.Eventually(t, "a rejected write", func() bool { return execOne(t, other, "incr", "probe") != nil })
	for range 40 {
		if err := publish(flooder, 50_000); err != nil {
			t.Fatal(err)
		}
	}

	setFree(1024, 22, 2) // a share has 1 MiB
	awaitRejection(flooder)
	if err := publish(other, 1); err != nil {
		t.Errorf("another application: %v", err)
	}
	setFree(1024, 4, 2)
	awaitRejection(other)
}

// The free space does not change, as in a burst that is over before the next measurement.
func TestFullDisk_SharesAtAllNodesFitTogether(t *testing.T) {
	t.Parallel()
	const nodes, ownReserveBytes, paddingBytes = 5, 4 << 20, 100_000
	for _, sharedBytes := range []int{10 << 20, 300 << 10} {
		var free atomic.Uint64
		free.Store(1 << 30)
		c := startCluster(t, nodes, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
		connect := c.application(t)
		free.Store(uint64(ownReserveBytes + sharedBytes))
		appended := 0
		for i := range nodes {
			conn := connect(i)
			testutil.Eventually(t, "a rejected write", func() bool { return execOne(t, conn, "incr", "probe") != nil })
			if err := execOne(t, conn, "publish", "channel", "short"); err != nil {
				t.Errorf("a short message at node %d: %v", i+1, err)
			}
			var err error
			for err == nil && appended <= sharedBytes {
				err = execOne(t, conn, "publish", "channel", strings.Repeat("x", paddingBytes))
				if !errors.Is(err, contract.ErrNoSpace) {
					appended += paddingBytes
				}
			}
		}
		if appended > sharedBytes/3 {
			t.Errorf("one flow appended %d of %d bytes, want at most a third", appended, sharedBytes)
		}
	}
}

// With the least space in which a snapshot fits, a share is much smaller than its maximum.
func TestFullDisk_ShareAtOneNodeCausesSnapshot(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(1 << 30)
	c := startCluster(t, 3, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
	conn := c.application(t)(0)
	free.Store(66 << 20)
	testutil.Eventually(t, "a rejected write", func() bool { return execOne(t, conn, "incr", "probe") != nil })
	for range 50 { // together more than a share
		testutil.Eventually(t, "a message", func() error {
			return execOne(t, conn, "publish", "channel", strings.Repeat("x", 100_000))
		})
	}
}

func TestFullDisk_UnknownKeysUseNoReserve(t *testing.T) {
	t.Parallel()
	const sharedBytes, entryBytes = 300 << 10, 500 // the latter is about what one logout takes in BoltDB
	var free atomic.Uint64
	free.Store(1 << 30)
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
	conn, known := c.application(t)(0), c.trustedLogin(c.service(0), 0, "")
	free.Store(4<<20 + sharedBytes)
	testutil.Eventually(t, "a rejected write", func() bool { return execOne(t, conn, "incr", "probe") != nil })
	unknown, err := session.ParseKey(strings.Repeat("ab", 16))
	if err != nil {
		t.Fatal(err)
	}
	for i := range sharedBytes / entryBytes {
		if _, err := c.nodes[0].Logout(t.Context(), with(unknown)); err != nil {
			t.Fatalf("logout %d of an unknown key: %v", i+1, err)
		}
	}
	if _, err := c.nodes[0].Logout(t.Context(), with(known.Key)); err != nil {
		t.Errorf("the logout of a session: %v", err)
	}
}

// Any client can cause password attempts, and each is an entry. Those of a session's user have that user's share.
func TestFullDisk_WrongPasswordsSpareReauthentication(t *testing.T) {
	t.Parallel()
	const sharedBytes, entryBytes, password = 300 << 10, 500, "the password of ada"
	var free atomic.Uint64
	free.Store(1 << 30)
	c := startCluster(t, 1, func(_ int, config *node.Config) { config.Cluster.Faults.FreeBytes = free.Load })
	one, conn := c.nodes[0], c.application(t)(0)
	if _, err := one.CreateUser(t.Context(), operator, session.NewUser{Name: "ada", Password: password}); err != nil {
		t.Fatal(err)
	}
	issued, err := one.Login(t.Context(), from("192.0.2.1"), session.Login{User: "ada", Password: password})
	if err != nil {
		t.Fatal(err)
	}
	free.Store(4<<20 + sharedBytes)
	testutil.Eventually(t, "a rejected write", func() bool { return execOne(t, conn, "incr", "probe") != nil })

	_, err = one.Login(t.Context(), from("198.51.100.1"), session.Login{User: "bob", Password: "a wrong password"})
	if !errors.Is(err, contract.ErrNoSpace) {
		t.Errorf("a login: got %v, want ErrNoSpace before the password is checked", err)
	}
	guesses := 0
	for err = nil; !errors.Is(err, contract.ErrNoSpace) && guesses*entryBytes < sharedBytes; guesses++ {
		guess := from(fmt.Sprintf("10.%d.%d.1", guesses%256, guesses/256))
		guess.Credentials = &contract.Credentials{User: fmt.Sprint("user", guesses), Password: "a wrong password"}
		_, err = one.ListSessions(t.Context(), guess, session.Filter{}, session.PageRequest{})
	}
	if guesses < 2 || guesses*entryBytes > sharedBytes/6 {
		t.Errorf("got %v after %d guesses, want ErrNoSpace within a sixth of the space", err, guesses)
	}
	issued, err = one.Reauthenticate(t.Context(), with(issued.Key), session.ReauthCredentials{Password: password})
	if err != nil {
		t.Fatalf("a reauthentication: %v", err)
	}
	change := session.UserChange{CurrentPassword: new(password), Password: new("her next long password")}
	if _, err := one.UpdateUser(t.Context(), with(issued.Key), "ada", change); err != nil {
		t.Errorf("a change of the password: %v", err)
	}
}

func execOne(t testing.TB, conn contract.Keyspace, name string, args ...string) error {
	return conn.Exec(t.Context(), []contract.Transaction{{Commands: []contract.Command{{Name: name, Args: args}}}})[0].Err
}

// Equal disks fill together. The cluster rejects new data at every node once no quorum has space, also after a restart.
func TestFullDisk_QuorumRejectsNewData(t *testing.T) {
	t.Parallel()
	const full, empty = 60 << 20, 1 << 30
	var free [3]atomic.Uint64
	for i := range free {
		free[i].Store(empty)
	}
	c := startCluster(t, 3, func(i int, config *node.Config) { config.Cluster.Faults.FreeBytes = free[i].Load })
	logIn := func(i int) (session.Key, error) {
		issued, err := c.nodes[i].Login(t.Context(), operator, session.Login{User: "ada", Trusted: true})
		return issued.Key, err
	}
	awaitLogin := func(i int) (key session.Key) {
		t.Helper()
		testutil.Eventually(t, "a login", func() (err error) {
			key, err = logIn(i)
			return err
		})
		return key
	}
	awaitRejection := func(i int) {
		t.Helper()
		testutil.Eventually(t, "a login that is rejected because of the disks", func() error {
			_, err := logIn(i)
			if !errors.Is(err, contract.ErrNoSpace) || !strings.Contains(err.Error(), "too few nodes have disk space") {
				return fmt.Errorf("got %w", err)
			}
			return nil
		})
	}

	free[0].Store(full)
	testutil.Eventually(t, "the full disk to be known", func() bool {
		status, err := c.nodes[c.leader()].ClusterStatus(t.Context(), operator)
		return err == nil && slices.ContainsFunc(status.Members, func(m session.Member) bool {
			return m.DiskFree != nil && *m.DiskFree == full
		})
	})
	keys := []session.Key{awaitLogin(0), awaitLogin(1), awaitLogin(2)}

	free[1].Store(full)
	awaitRejection(2)
	for range node.DefaultConfig().Throttle.PerUser + 1 { // a correct password must not count as a failure
		if _, err := c.try(2, "admin", adminPassword, "192.0.2.7"); !errors.Is(err, contract.ErrNoSpace) {
			t.Fatalf("a login with a password: %v, want ErrNoSpace", err)
		}
	}
	for i := range c.nodes {
		c.stop(i)
	}
	for i := range c.nodes {
		c.start(i)
	}
	for i, key := range keys {
		c.awaitReady(i)
		awaitRejection(i)
		if _, err := c.nodes[i].Peek(t.Context(), with(key)); err != nil {
			t.Errorf("a check at node %d: %v", i+1, err)
		}
		if _, err := c.nodes[i].Logout(t.Context(), with(key)); err != nil {
			t.Errorf("a logout at node %d: %v", i+1, err)
		}
	}

	free[0].Store(empty)
	for i := range c.nodes {
		awaitLogin(i)
	}
	c.stop(0) // a node that is down has no space to offer
	awaitRejection(2)
}
