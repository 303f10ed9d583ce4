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
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamodbtest"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
	"github.com/hydrastore/hydrastore/session"
)

// overStore lets a cluster keep its log in a store instead of Raft.
func overStore(c *node.Config) { c.Store = memory.New(time.Now) }

// TestMigrate moves from Raft to a store and back. Every key stays good, and the cluster that was left refuses
// everything and says why.
func TestMigrate(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := clusterHome(t, nil)
	all := furnish(t, oneNode)
	two, twoNode := clusterHome(t, overStore)
	const moved = "moved: 2 accounts, 35 sessions"
	if out := x.must("migrate --from " + one + " --to " + two); !strings.Contains(out, moved) {
		t.Errorf("got %s", out)
	}
	verifyHome(t, "in the store", twoNode, all)
	wantLeft(t, oneNode, all[1].key)
	if out := x.must("migrate --from " + one + " --to " + two); !strings.Contains(out, "moved already") {
		t.Errorf("repeated: %s", out)
	}

	if _, err := twoNode.Logout(t.Context(), session.Call{Key: all[0].key}); err != nil {
		t.Fatal(err)
	}
	back := "migrate --to " + one + " --from " + socketPath(two)
	if _, stderr, code := x.run(back); code == 0 || !strings.Contains(stderr, "--drop-target") {
		t.Errorf("into a cluster with sessions: got %d %s", code, stderr)
	}
	awaitReady(t, twoNode)
	x.must(back + " --drop-target")
	verifyHome(t, "back", oneNode, all[1:])
	if _, err := oneNode.Check(t.Context(), session.Call{Key: all[0].key}); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Errorf("a session that was ended at the other cluster: %v", err)
	}
	wantLeft(t, twoNode, all[1].key)
}

// TestMigrateThroughDynamoDB moves from Raft to DynamoDB and back.
func TestMigrateThroughDynamoDB(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	x := newTerminal(t)
	one, oneNode := clusterHome(t, nil)
	all := furnish(t, oneNode)
	two, twoNode := clusterHome(t, func(c *node.Config) { c.Store = dynamodbtest.Open(t, server.Table(t)) })
	x.must("migrate --from " + one + " --to " + two)
	verifyHome(t, "in DynamoDB", twoNode, all)
	wantLeft(t, oneNode, all[0].key)
	awaitReady(t, twoNode)
	x.must("migrate --drop-target --from " + socketPath(two) + " --to " + one)
	verifyHome(t, "back", oneNode, all)
	wantLeft(t, twoNode, all[0].key)
}

func socketPath(config string) string { return filepath.Join(filepath.Dir(config), "operator.sock") }

// wantLeft holds a cluster to it that it serves nobody, reads neither, and says where the sessions are.
func wantLeft(t *testing.T, n *node.Node, key session.Key) {
	t.Helper()
	_, check := n.Check(t.Context(), session.Call{Key: key, Consistency: session.Local})
	_, login := n.Login(t.Context(), operator, session.Login{User: "new", Vouched: true})
	for _, err := range []error{n.Ready(false), n.Ready(true), check, login} {
		if session.CodeOf(err) != session.CodeUnavailable ||
			!strings.Contains(err.Error(), "its sessions were moved to cluster ") {
			t.Errorf("a cluster that was left: %v", err)
		}
	}
}

// killer stands between the command and two clusters. From one call on it answers nothing any more, as if the command
// had been killed there: neither cluster hears of it again.
type killer struct {
	point
	dead atomic.Bool
}

type point struct {
	at   string // the call that is the last one
	done bool   // the call reaches the cluster, and its answer is lost
}

// errKilled is none that the command asks again for.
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

// killable is a node that a killer stands before.
type killable struct {
	*node.Node
	*killer
}

func (k *killable) Moving(ctx context.Context, c session.Call) (session.Moving, error) {
	if err := k.before("moving"); err != nil {
		return session.Moving{}, err
	}
	return k.Node.Moving(ctx, c)
}

func (k *killable) Move(ctx context.Context, c session.Call, s session.MoveStep) (session.Moving, error) {
	if err := k.before(string(s.Kind)); err != nil {
		return session.Moving{}, err
	}
	m, err := k.Node.Move(ctx, c, s)
	return m, k.after(string(s.Kind), err)
}

func (k *killable) Restore(
	ctx context.Context, c session.Call, file io.Reader, o session.RestoreOptions,
) (session.Restored, error) {
	call := string(o.Move)
	if err := k.before(call); err != nil {
		return session.Restored{}, err
	}
	if k.at == "half a fill" && o.Move == session.FillForMove {
		stopped, stop := context.WithCancel(ctx)
		defer stop()
		go func() {
			for ctx.Err() == nil {
				if m, err := k.Node.Moving(ctx, operator); err == nil && m.Phase == session.MoveFilling {
					k.dead.Store(true)
					stop()
					return
				}
			}
		}()
		_, err := k.Node.Restore(stopped, c, file, o)
		if err == nil {
			err = k.after(k.at, nil) // it was too fast
		}
		return session.Restored{}, err
	}
	r, err := k.Node.Restore(ctx, c, file, o)
	return r, k.after(call, err)
}

// between gives the socket at which a killer stands before a node.
func between(t *testing.T, k *killer, n *node.Node) (socket string) {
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

// TestAKilledMigrationGoesOn, wherever it was killed: both clusters never serve at once, and the same command ends the
// move.
func TestAKilledMigrationGoesOn(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := clusterHome(t, nil)
	all := furnish(t, oneNode)
	two, twoNode := clusterHome(t, nil)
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
		point
		want string
	}{
		{point{at: "check"}, oldServes},
		{point{at: "check", done: true}, oldServes},
		{point{at: "close"}, oldServes},
		{point{at: "close", done: true}, closed},
		{point{at: "import"}, closed},
		{point{at: "half a fill", done: true}, neither},
		{point{at: "import", done: true}, neither},
		{point{at: "leave"}, neither},
		{point{at: "leave", done: true}, neither},
		{point{at: "finish"}, neither},
		{point{at: "finish", done: true}, newServes},
	} {
		k := &killer{point: c.point}
		_, stderr, code := x.run("migrate --from " + between(t, k, oneNode) + " --to " + between(t, k, twoNode))
		if got := serving(); code == 0 || !k.dead.Load() || got != c.want {
			t.Fatalf("killed at %s (%t): exit code %d, serving %s, want %s\n%s", c.at, c.done, code, got, c.want, stderr)
		}
	}
	if out := x.must("migrate --from " + one + " --to " + two); !strings.Contains(out, "moved already") {
		t.Errorf("got %s", out)
	}
	verifyHome(t, "in the new cluster", twoNode, all)
	wantLeft(t, oneNode, all[1].key)
}

// TestAKilledMigrationIsGivenUp: the command that it has named opens the old cluster, and the move cannot end after
// that.
func TestAKilledMigrationIsGivenUp(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := clusterHome(t, nil)
	all := furnish(t, oneNode)
	two, twoNode := clusterHome(t, nil)
	k := &killer{point: point{at: "leave"}}
	if _, _, code := x.run("migrate --from " + between(t, k, oneNode) + " --to " + between(t, k, twoNode)); code == 0 {
		t.Fatal("the move was not killed")
	}
	for _, c := range []struct{ config, want string }{
		{one, "hydrastore cluster open --socket PATH"},
		{two, "hydrastore cluster open --force --socket PATH"},
	} {
		if out := x.must("cluster members" + socketOf(c.config)); !strings.Contains(out, "CLOSED since ") ||
			!strings.Contains(out, c.want) {
			t.Errorf("cluster members says %s", out)
		}
	}
	closed, err := oneNode.Moving(t.Context(), operator)
	if err != nil {
		t.Fatal(err)
	}
	if out := x.must("cluster open" + socketOf(one)); !strings.Contains(out, "35 sessions") {
		t.Errorf("got %s", out)
	}
	verifyHome(t, "given up", oneNode, all)
	late := session.MoveStep{Kind: session.MoveLeave, Number: closed.Number, Target: "another"}
	if _, err := oneNode.Move(t.Context(), operator, late); session.CodeOf(err) != session.CodeConflict {
		t.Errorf("the move ends after it was given up: %v", err)
	}
	if _, stderr, code := x.run("cluster open" + socketOf(two)); code == 0 || !strings.Contains(stderr, "--force") {
		t.Errorf("half filled and opened: %d %s", code, stderr)
	}
	x.must("cluster open --force" + socketOf(two))
	awaitReady(t, twoNode)
	if list, err := twoNode.ListUsers(t.Context(), operator, session.Page{}); err != nil || len(list.Items) != 0 {
		t.Errorf("what had arrived is there: %+v, %v", list.Items, err)
	}
	x.must("migrate --from " + one + " --to " + two) // and anew
	verifyHome(t, "in the new cluster", twoNode, all)
}

// TestAFailedMigrationOpensTheOldCluster, and the next one needs no other options.
func TestAFailedMigrationOpensTheOldCluster(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := clusterHome(t, nil)
	all := furnish(t, oneNode)
	two, twoNode := clusterHome(t, nil)
	for _, c := range []point{{at: "import"}, {at: "half a fill", done: true}, {at: "import", done: true}} {
		k := &killer{point: c} // before the new cluster alone: the old one can be asked
		line := "migrate --from " + one + " --to " + between(t, k, twoNode)
		if _, stderr, code := x.run(line); code == 0 || !strings.Contains(stderr, "The old cluster serves again.") {
			t.Errorf("%s: got %d %s", c.at, code, stderr)
		}
		verifyHome(t, "after a failure", oneNode, all)
	}
	x.must("migrate --from " + one + " --to " + two)
	verifyHome(t, "in the new cluster", twoNode, all)
}

// TestAnInterruptedMigrationOpensTheOldCluster: Ctrl-C is a failure like any other.
func TestAnInterruptedMigrationOpensTheOldCluster(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := clusterHome(t, nil)
	all := furnish(t, oneNode)
	_, twoNode := clusterHome(t, nil)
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
		!strings.Contains(errs.String(), "migrate: interrupted\nThe old cluster serves again.") {
		t.Errorf("got %d %s", code, &errs)
	}
	verifyHome(t, "after Ctrl-C", oneNode, all)
}

// interrupting is a node that lets the command be interrupted while it is being filled.
type interrupting struct {
	*node.Node
	interrupt func()
}

func (i *interrupting) Restore(
	ctx context.Context, c session.Call, file io.Reader, o session.RestoreOptions,
) (session.Restored, error) {
	if o.Move == session.FillForMove {
		i.interrupt()
	}
	return i.Node.Restore(ctx, c, file, o)
}

// TestAMoveWhoseLeaveIsUnansweredEnds: the old cluster says that the move is decided, so it goes on.
func TestAMoveWhoseLeaveIsUnansweredEnds(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := clusterHome(t, nil)
	all := furnish(t, oneNode)
	two, twoNode := clusterHome(t, nil)
	socket := filepath.Join(filepath.Dir(one), "from.sock")
	serveOperator(t, &silentLeave{oneNode}, socket)
	x.must("migrate --from " + socket + " --to " + two)
	verifyHome(t, "in the new cluster", twoNode, all)
	wantLeft(t, oneNode, all[1].key)
}

// silentLeave is a node whose answers to leave are lost.
type silentLeave struct{ *node.Node }

func (s *silentLeave) Move(ctx context.Context, c session.Call, step session.MoveStep) (session.Moving, error) {
	m, err := s.Node.Move(ctx, c, step)
	if step.Kind == session.MoveLeave && err == nil {
		err = session.ErrOutcomeUnknown()
	}
	return m, err
}

// TestMigrationsThatCannotBe end before the old cluster is closed, and say what to do.
func TestMigrationsThatCannotBe(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, oneNode := clusterHome(t, nil)
	all := furnish(t, oneNode)
	other, otherNode := clusterHome(t, func(c *node.Config) { c.Sealing.Password = "another-safe-password" })
	full, fullNode := clusterHome(t, func(c *node.Config) { c.AdminPassword = adminOfCluster })
	none := filepath.Join(t.TempDir(), "none.yaml")
	if err := os.WriteFile(none, fmt.Appendf(nil, "node: {data_dir: %s}\n", filepath.Dir(none)), 0o600); err != nil {
		t.Fatal(err)
	}
	history := func() string {
		status, err := oneNode.Moving(t.Context(), operator)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(status.Phase, status.At, status.Number)
	}
	before := history()
	for line, want := range map[string]string{
		" --to " + other: "opens with no password of node",
		" --to " + full:  "--drop-target",
		" --to " + none:  "which must run on this machine",
		" --to " + one:   "servers of the same cluster",
		" --to /no.yaml": "/no.yaml does not exist",
		"":               "--from and --to are needed",
	} {
		if _, stderr, code := x.run("migrate --from " + one + line); code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%s: got %d %s, want %q", line, code, stderr, want)
		}
		if now := history(); now != before {
			t.Errorf("%s: the old cluster was %s and is %s", line, before, now)
		}
	}
	verifyHome(t, "after refusals", oneNode, all)
	awaitReady(t, otherNode)
	if _, err := fullNode.Login(t.Context(), session.Call{}, session.Login{User: "admin",
		Password: adminOfCluster}); err != nil {
		t.Errorf("a cluster that was to be the new one: %v", err)
	}
	x.must("migrate --drop-target --from " + one + " --to " + full)
	verifyHome(t, "in a cluster that had an admin", fullNode, all)
}
