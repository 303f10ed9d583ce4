package cli_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// withMemoryStore makes a cluster keep its log in a store instead of Raft.
func withMemoryStore(c *node.Config) { c.Store = memory.New(time.Now) }

// TestMigrate migrates from Raft to a store and back. All keys stay valid, and the old cluster rejects every request
// with an explanation.
func TestMigrate(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	two, twoNode := startCluster(t, withMemoryStore)
	const summary = "migrated: 2 accounts, 35 sessions"
	if out := x.must("migrate --from " + one + " --to " + two); !strings.Contains(out, summary) {
		t.Errorf("got %s", out)
	}
	verifySessions(t, "in the store", twoNode, all)
	wantMigratedAway(t, oneNode, all[1].key)
	if out := x.must("migrate --from " + one + " --to " + two); !strings.Contains(out, "already migrated") {
		t.Errorf("repeated: %s", out)
	}

	if _, err := twoNode.Logout(t.Context(), contract.Call{Key: all[0].key}); err != nil {
		t.Fatal(err)
	}
	back := "migrate --to " + one + " --from " + socketPath(two)
	if _, stderr, code := x.run(back); code == 0 || !strings.Contains(stderr, "--drop-target") {
		t.Errorf("into a cluster with sessions: got %d %s", code, stderr)
	}
	awaitReady(t, twoNode)
	x.must(back + " --drop-target")
	verifySessions(t, "back", oneNode, all[1:])
	if _, err := oneNode.Check(t.Context(), contract.Call{Key: all[0].key}); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Errorf("a session that was ended at the other cluster: %v", err)
	}
	wantMigratedAway(t, twoNode, all[1].key)
}

func socketPath(config string) string { return filepath.Join(filepath.Dir(config), "operator.sock") }

// wantMigratedAway checks that a cluster rejects all requests, including reads, and reports where the sessions are.
func wantMigratedAway(t *testing.T, n *node.Node, key session.Key) {
	t.Helper()
	_, check := n.Check(t.Context(), contract.Call{Key: key, Consistency: contract.Local})
	_, login := n.Login(t.Context(), operator, session.Login{User: "new", Trusted: true})
	for _, err := range []error{n.Ready(false), n.Ready(true), check, login} {
		if session.CodeOf(err) != session.CodeUnavailable ||
			!strings.Contains(err.Error(), "its sessions were moved to cluster ") {
			t.Errorf("a cluster that was left: %v", err)
		}
	}
}

// killer intercepts the command's calls to both clusters. From a chosen call on it fails all calls, as if the command
// had been killed there.
type killer struct {
	killPoint
	dead atomic.Bool
}

type killPoint struct {
	at   string // the last call
	done bool   // the call is applied, but its response is lost
}

// errKilled is an error that the command does not retry.
var errKilled = session.Errorf(session.CodeForbidden, "killed")

func (k *killer) before(call string) error {
	if call == k.at && !k.done {
		k.dead.Store(true)
	}
	if k.dead.Load() {
		return errKilled
	}
	return nil
}

func (k *killer) after(call string, err error) error {
	if call == k.at && err == nil {
		k.dead.Store(true)
	}
	if k.dead.Load() {
		return errKilled
	}
	return err
}

// killable is a node whose calls pass through a killer.
type killable struct {
	*node.Node
	*killer
}

func (k *killable) MigrationStatus(ctx context.Context, c contract.Call) (session.MigrationStatus, error) {
	if err := k.before("moving"); err != nil {
		return session.MigrationStatus{}, err
	}
	return k.Node.MigrationStatus(ctx, c)
}

func (k *killable) Migrate(
	ctx context.Context, c contract.Call, s session.MigrationStep,
) (session.MigrationStatus, error) {
	if err := k.before(string(s.Kind)); err != nil {
		return session.MigrationStatus{}, err
	}
	m, err := k.Node.Migrate(ctx, c, s)
	return m, k.after(string(s.Kind), err)
}

func (k *killable) Restore(
	ctx context.Context, c contract.Call, file io.Reader, o session.RestoreOptions,
) (session.RestoreResult, error) {
	call := string(o.Migration)
	if err := k.before(call); err != nil {
		return session.RestoreResult{}, err
	}
	if k.at == "half a fill" && o.Migration == session.MigrationRestore {
		stopped, stop := context.WithCancel(ctx)
		defer stop()
		go func() {
			for ctx.Err() == nil {
				if m, err := k.Node.MigrationStatus(ctx, operator); err == nil && m.Phase == session.PhaseRestoring {
					k.dead.Store(true)
					stop()
					return
				}
			}
		}()
		_, err := k.Node.Restore(stopped, c, file, o)
		if err == nil {
			err = k.after(k.at, nil) // the restore finished before the kill
		}
		return session.RestoreResult{}, err
	}
	r, err := k.Node.Restore(ctx, c, file, o)
	return r, k.after(call, err)
}

// serveKillable serves n behind k and returns the socket.
func serveKillable(t *testing.T, k *killer, n *node.Node) (socket string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "hs")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket = filepath.Join(dir, "k.sock")
	serveOperator(t, &killable{n, k}, socket)
	return socket
}

// Wherever the command is killed, the clusters never serve at the same time, and repeating it completes the migration.
func TestMigrate_ResumesAfterKill(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	two, twoNode := startCluster(t, nil)
	serving := func() string {
		return fmt.Sprintf("old %t, new %t", oneNode.Ready(false) == nil, twoNode.Ready(false) == nil)
	}
	const (
		oldServes = "old true, new true" // the new one is empty
		closed    = "old false, new true"
		neither   = "old false, new false"
		newServes = closed
	)
	for _, c := range []struct {
		killPoint
		want string
	}{
		{killPoint{at: "check"}, oldServes},
		{killPoint{at: "check", done: true}, oldServes},
		{killPoint{at: "close"}, oldServes},
		{killPoint{at: "close", done: true}, closed},
		{killPoint{at: "import"}, closed},
		{killPoint{at: "half a fill", done: true}, neither},
		{killPoint{at: "import", done: true}, neither},
		{killPoint{at: "leave"}, neither},
		{killPoint{at: "leave", done: true}, neither},
		{killPoint{at: "finish"}, neither},
		{killPoint{at: "finish", done: true}, newServes},
	} {
		k := &killer{killPoint: c.killPoint}
		_, stderr, code := x.run("migrate --from " + serveKillable(t, k, oneNode) + " --to " + serveKillable(t, k, twoNode))
		if got := serving(); code == 0 || !k.dead.Load() || got != c.want {
			t.Fatalf("killed at %s (%t): exit code %d, serving %s, want %s\n%s", c.at, c.done, code, got, c.want, stderr)
		}
	}
	if out := x.must("migrate --from " + one + " --to " + two); !strings.Contains(out, "already migrated") {
		t.Errorf("got %s", out)
	}
	verifySessions(t, "in the new cluster", twoNode, all)
	wantMigratedAway(t, oneNode, all[1].key)
}

// The suggested command reopens the old cluster, after which the migration cannot complete.
func TestMigrate_AbortAfterKill(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	two, twoNode := startCluster(t, nil)
	k := &killer{killPoint: killPoint{at: "leave"}}
	if _, _, code := x.run("migrate --from " + serveKillable(t, k, oneNode) + " --to " + serveKillable(t, k,
		twoNode)); code == 0 {
		t.Fatal("the migration was not killed")
	}
	for _, c := range []struct{ config, want string }{
		{one, "hydrastore cluster open --socket PATH"},
		{two, "hydrastore cluster open --force --socket PATH"},
	} {
		if out := x.must("cluster members" + socketOf(c.config)); !strings.Contains(out, "CLOSED since ") ||
			!strings.Contains(out, c.want) {
			t.Errorf("cluster members printed %s", out)
		}
	}
	closed, err := oneNode.MigrationStatus(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	if out := x.must("cluster open" + socketOf(one)); !strings.Contains(out, "35 sessions") {
		t.Errorf("got %s", out)
	}
	verifySessions(t, "given up", oneNode, all)
	late := session.MigrationStep{Kind: session.MigrationLeave, Number: closed.Number, Target: "another"}
	if _, err := oneNode.Migrate(t.Context(), operator, late); session.CodeOf(err) != session.CodeConflict {
		t.Errorf("the migration completes after it was aborted: %v", err)
	}
	if _, stderr, code := x.run("cluster open" + socketOf(two)); code == 0 || !strings.Contains(stderr, "--force") {
		t.Errorf("half filled and opened: %d %s", code, stderr)
	}
	x.must("cluster open --force" + socketOf(two))
	awaitReady(t, twoNode)
	if list, err := twoNode.ListUsers(t.Context(), operator, session.PageRequest{}); err != nil || len(list.Items) != 0 {
		t.Errorf("what had arrived is there: %+v, %v", list.Items, err)
	}
	x.must("migrate --from " + one + " --to " + two) // a new migration succeeds
	verifySessions(t, "in the new cluster", twoNode, all)
}

// A failed migration reopens the old cluster, and a retry needs no extra flags.
func TestMigrate_FailureReopensSource(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	two, twoNode := startCluster(t, nil)
	for _, c := range []killPoint{{at: "import"}, {at: "half a fill", done: true}, {at: "import", done: true}} {
		k := &killer{killPoint: c} // only the new cluster fails
		line := "migrate --from " + one + " --to " + serveKillable(t, k, twoNode)
		if _, stderr, code := x.run(line); code == 0 || !strings.Contains(stderr, "The old cluster is serving again.") {
			t.Errorf("%s: got %d %s", c.at, code, stderr)
		}
		verifySessions(t, "after a failure", oneNode, all)
	}
	x.must("migrate --from " + one + " --to " + two)
	verifySessions(t, "in the new cluster", twoNode, all)
}

// Ctrl-C is handled like any other failure.
func TestMigrate_InterruptReopensSource(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	_, twoNode := startCluster(t, nil)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	to := &interrupting{twoNode, interrupt}
	socket := filepath.Join(filepath.Dir(one), "to.sock")
	serveOperator(t, to, socket)
	var out, errs strings.Builder
	program := cli.Program{
		Args: strings.Fields("migrate --from " + one + " --to " + socket), Environ: x.environ, Stdin: strings.NewReader(""),
		Stdout: &out, Stderr: &errs,
	}
	if code := program.Run(ctx); code == 0 ||
		!strings.Contains(errs.String(), "migrate: interrupted\nThe old cluster is serving again.") {
		t.Errorf("got %d %s", code, &errs)
	}
	verifySessions(t, "after Ctrl-C", oneNode, all)
}

// interrupting is a node that interrupts the command during a restore.
type interrupting struct {
	*node.Node
	interrupt func()
}

func (i *interrupting) Restore(
	ctx context.Context, c contract.Call, file io.Reader, o session.RestoreOptions,
) (session.RestoreResult, error) {
	if o.Migration == session.MigrationRestore {
		i.interrupt()
	}
	return i.Node.Restore(ctx, c, file, o)
}

// The old cluster reports that the migration is committed, so the command continues.
func TestMigrate_LostLeaveResponse(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	two, twoNode := startCluster(t, nil)
	socket := filepath.Join(filepath.Dir(one), "from.sock")
	serveOperator(t, &silentLeave{oneNode}, socket)
	x.must("migrate --from " + socket + " --to " + two)
	verifySessions(t, "in the new cluster", twoNode, all)
	wantMigratedAway(t, oneNode, all[1].key)
}

// silentLeave is a node whose responses to the leave step are lost.
type silentLeave struct{ *node.Node }

func (s *silentLeave) Migrate(
	ctx context.Context, c contract.Call, step session.MigrationStep,
) (session.MigrationStatus, error) {
	m, err := s.Node.Migrate(ctx, c, step)
	if step.Kind == session.MigrationLeave && err == nil {
		err = contract.ErrOutcomeUnknown()
	}
	return m, err
}

// startClusterWithMemory is startCluster for a node that has reported that much memory.
func startClusterWithMemory(t *testing.T, bytes int64) (file string, n *node.Node) {
	t.Helper()
	file, n = startCluster(t, func(c *node.Config) { c.MemoryBytes = bytes })
	testutil.Eventually(t, "a budget", func() bool {
		status, err := n.ClusterStatus(t.Context(), operator)
		return err == nil && status.MemoryBudgetBytes > 0
	})
	return file, n
}

func TestMigrate_RejectsTargetWithTooSmallBudget(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	large, largeNode := startClusterWithMemory(t, 1<<30)
	small, _ := startClusterWithMemory(t, 16<<20)
	shop, err := largeNode.CreateApplication(t.Context(), operator, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	nodetest.FillCache(t, largeNode, shop.Key, 2<<20)
	const want = "the new cluster's memory budget is 1.0 MiB"
	if _, got, code := x.run("migrate --from " + large + " --to " + small); code == 0 || !strings.Contains(got, want) {
		t.Errorf("got exit code %d and %q, want a failure with %q", code, got, want)
	}
	if err := largeNode.Ready(false); err != nil {
		t.Errorf("the old cluster: %v", err)
	}
}

// Impossible migrations fail before the old cluster is closed, and the error says what to do.
func TestMigrate_Preconditions(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	other, otherNode := startCluster(t, func(c *node.Config) { c.Sealing.Password = "another-passphrase" })
	full, fullNode := startCluster(t, func(c *node.Config) { c.AdminPassword = clusterAdminPassword })
	none := filepath.Join(t.TempDir(), "none.yaml")
	if err := os.WriteFile(none, fmt.Appendf(nil, "node: {data_dir: %s}\n", filepath.Dir(none)), 0o600); err != nil {
		t.Fatal(err)
	}
	history := func() string {
		status, err := oneNode.MigrationStatus(t.Context(), operator)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(status.Phase, status.At, status.Number)
	}
	before := history()
	for line, want := range map[string]string{
		" --to " + other: "cannot be opened with any passphrase of node",
		" --to " + full:  "--drop-target",
		" --to " + none:  "which must run on this machine",
		" --to " + one:   "servers of the same cluster",
		" --to /no.yaml": "/no.yaml does not exist",
		"":               "--from and --to are required",
	} {
		if _, stderr, code := x.run("migrate --from " + one + line); code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%s: got %d %s, want %q", line, code, stderr, want)
		}
		if now := history(); now != before {
			t.Errorf("%s: the old cluster was %s and is %s", line, before, now)
		}
	}
	verifySessions(t, "after rejected requests", oneNode, all)
	awaitReady(t, otherNode)
	if _, err := fullNode.Login(t.Context(), contract.Call{}, session.Login{User: "admin",
		Password: clusterAdminPassword}); err != nil {
		t.Errorf("a cluster that was to be the new one: %v", err)
	}
	x.must("migrate --drop-target --from " + one + " --to " + full)
	verifySessions(t, "in a cluster that had an admin", fullNode, all)
}
