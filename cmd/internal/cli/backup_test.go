package cli_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// socketOf returns the --socket flag for a node started by startCluster.
func socketOf(config string) string {
	return " --socket " + filepath.Join(filepath.Dir(config), "operator.sock")
}

// A backup is restored into another cluster, and into the original after further use.
func TestBackup_RoundTrip(t *testing.T) {
	t.Parallel()
	x, file := newTerminal(t), filepath.Join(t.TempDir(), "all.backup")
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	x.must("backup " + file + socketOf(one))
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file: %v, %v", info, err)
	}
	const restored = "2 accounts, 35 sessions"

	two, twoNode := startCluster(t, func(c *node.Config) { c.AdminPassword = clusterAdminPassword })
	admin, err := twoNode.Login(t.Context(), contract.Call{}, session.Login{User: "admin", Password: clusterAdminPassword})
	if err != nil {
		t.Fatal(err)
	}
	if out := x.must("restore --sessions keep " + file + socketOf(two)); !strings.Contains(out, restored) {
		t.Errorf("got %s", out)
	}
	verifySessions(t, "in another cluster", twoNode, all)
	if _, err := twoNode.Check(t.Context(), contract.Call{Key: admin.Key}); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Errorf("a session that the cluster had before: %v", err)
	}
	if _, err := twoNode.Check(t.Context(), contract.Call{Key: all[1].key, MinIndex: admin.Index}); session.CodeOf(
		err,
	) != session.CodeHistoryMismatch {
		t.Errorf("an index of before: %v", err)
	}

	if _, err := oneNode.Logout(t.Context(), contract.Call{Key: all[0].key}); err != nil {
		t.Fatal(err)
	}
	x.must("restore --sessions keep --extend " + file + socketOf(one))
	if _, err := oneNode.Check(t.Context(), contract.Call{Key: all[0].key}); err != nil {
		t.Errorf("a session that was ended since: %v", err)
	}
	if out := x.must("restore --sessions drop " + file + socketOf(one)); !strings.Contains(out, "2 accounts, 0 sessions") {
		t.Errorf("got %s", out)
	}
	if _, err := oneNode.Check(t.Context(), contract.Call{Key: all[1].key}); session.CodeOf(
		err,
	) != session.CodeUnauthenticated {
		t.Errorf("a session that was dropped: %v", err)
	}
	if _, err := oneNode.Login(t.Context(), contract.Call{}, session.Login{User: "ada",
		Password: "long-enough-1"}); err != nil {
		t.Errorf("log in after all sessions were dropped: %v", err)
	}
}

func TestRestore_RejectedChangesNothing(t *testing.T) {
	t.Parallel()
	x, dir := newTerminal(t), t.TempDir()
	file := filepath.Join(dir, "all.backup")
	one, oneNode := startCluster(t, nil)
	all := populate(t, oneNode)
	x.must("backup " + file + socketOf(one))
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	rejected := func(want, line string) {
		t.Helper()
		if _, stderr, code := x.run(line); code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("%s: got %d %s, want %q", line, code, stderr, want)
		}
	}
	write := func(name string, content []byte) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	changed := bytes.Clone(whole)
	changed[len(changed)/2] ^= 4
	for _, name := range []string{write("changed", changed), write("cut", whole[:len(whole)-40]), write("other",
		[]byte("no backup"))} {
		rejected(name+" cannot be restored, and nothing was changed: ", "restore --sessions keep "+name+socketOf(one))
	}
	rejected("--sessions=keep or --sessions=drop", "restore "+file+socketOf(one))
	verifySessions(t, "after rejected requests", oneNode, all)

	other, otherNode := startCluster(t, func(c *node.Config) { c.Sealing.Password = "another-passphrase" })
	rejected("cannot be opened with any passphrase of node", "restore --sessions keep "+file+socketOf(other))
	if err := otherNode.Ready(false); err != nil {
		t.Errorf("after a restore with another encryption.passphrase: %v", err)
	}
}

// Before it changes anything, a restore requires the passphrases of all sealed values that it would load.
func TestRestore_RequiresAllPassphrases(t *testing.T) {
	t.Parallel()
	x, dir := newTerminal(t), t.TempDir()
	const newer = "a-newer-passphrase"
	early, both := filepath.Join(dir, "early.backup"), filepath.Join(dir, "both.backup")
	one, oneNode := startCluster(t, nil)
	populate(t, oneNode)
	x.must("backup " + early + socketOf(one))
	two, twoNode := startCluster(t, func(c *node.Config) {
		c.Sealing.Password, c.Sealing.Previous = newer, []string{passphrase}
	})
	x.must("restore --sessions keep " + early + socketOf(two))
	sealed := session.Attributes{"token": json.RawMessage(`"new"`)}
	l := session.Login{User: "guest", Trusted: true, Sealed: sealed}
	if _, err := twoNode.Login(t.Context(), operator, l); err != nil {
		t.Fatal(err)
	}
	x.must("backup " + both + socketOf(two))

	three, threeNode := startCluster(t, func(c *node.Config) { c.Sealing.Password = newer })
	l = session.Login{User: "here-before", Trusted: true, Sealed: sealed}
	issued, err := threeNode.Login(t.Context(), operator, l)
	if err != nil {
		t.Fatal(err)
	}
	_, stderr, code := x.run("restore --timeout 20s --sessions keep " + both + socketOf(three))
	if code == 0 || !strings.Contains(stderr, "cannot be opened with any passphrase of node") {
		t.Errorf("sessions with two passwords, of which one is known: got %d %s", code, stderr)
	}
	if _, err := threeNode.Check(t.Context(), contract.Call{Key: issued.Key}); err != nil {
		t.Errorf("session after a rejected restore: %v", err)
	}
	x.must("restore --sessions drop " + both + socketOf(three)) // no user has sealed data
}

// failingBackups rejects its first backups, and then aborts some after their first bytes.
type failingBackups struct {
	nodetest.Service
	rejections, aborts atomic.Int64
}

func (s *failingBackups) Backup(ctx context.Context, call contract.Call) (contract.Backup, error) {
	if s.rejections.Add(-1) >= 0 {
		return nil, session.Errorf(session.CodeOverloaded, "not now")
	}
	backup, err := s.Service.Backup(ctx, call)
	if err != nil || s.aborts.Add(-1) < 0 {
		return backup, err
	}
	return abortedBackup{backup}, nil
}

type abortedBackup struct{ contract.Backup }

func (abortedBackup) WriteBackup(w io.Writer) error {
	// net/http buffers less, so the client gets a response.
	_, _ = io.WriteString(w, `hydrastore backup {"format":1}`+strings.Repeat("\n", 64<<10))
	return errors.New("no memory")
}

func TestBackup_RetriesRejectionsAndAborts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rejections, aborts int64
		toStdout           bool
		wantCode           int
	}{
		"rejected":                {rejections: 2},
		"aborted twice":           {aborts: 2},
		"aborted three times":     {aborts: 3, wantCode: cli.ExitFailure},
		"aborted standard output": {aborts: 1, toStdout: true, wantCode: cli.ExitFailure},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			node := newNode(t, nodetest.Options{})
			service := &failingBackups{Service: node}
			service.rejections.Store(c.rejections)
			service.aborts.Store(c.aborts)
			x := newTerminalFor(t, node, service)
			x.logIn()
			path := filepath.Join(dir, "backup")
			if c.toStdout {
				path = "-"
			}
			_, stderr, code := x.run("backup " + path)
			if code != c.wantCode {
				t.Errorf("got exit code %d, want %d: %s", code, c.wantCode, stderr)
			}
			if got := strings.Count(stderr, "the node stopped sending the backup"); got != int(c.aborts) {
				t.Errorf("%d aborts are reported, want %d: %s", got, c.aborts, stderr)
			}
			files, err := os.ReadDir(dir)
			check(t, err)
			if wantFile := c.wantCode == 0; wantFile != (len(files) == 1) || len(files) > 1 {
				t.Errorf("got the files %v after exit code %d", files, code)
			}
		})
	}
}

// Without --every, a scheduler such as cron gets one backup and its exit code.
func TestBackup_DirWithoutEveryRunsOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	one, _ := startCluster(t, nil)
	old := filepath.Join(dir, "hydrastore-20200101T000000Z.backup")
	if err := os.WriteFile(old, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	backUp := func(connection string) (code int, files []string) {
		program := cli.Program{
			Args: strings.Fields("backup --keep 1 --dir " + dir + connection), Stdout: io.Discard, Stderr: io.Discard,
		}
		code = program.Run(t.Context())
		files, _ = filepath.Glob(filepath.Join(dir, "*")) // the pattern is valid
		return code, files
	}
	missing := filepath.Join(dir, "missing")
	if code, files := backUp(" --socket " + missing); code == 0 || len(files) != 1 || files[0] != old {
		t.Errorf("without a node: exit code %d, files %v; want a failure and the old file", code, files)
	}
	if code, files := backUp(socketOf(one)); code != 0 || len(files) != 1 || files[0] == old {
		t.Errorf("exit code %d, files %v; want 0 and only a new file", code, files)
	}
}

// Periodic backups keep their newest files and leave unrelated files alone.
func TestBackup_Periodic(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	one, _ := startCluster(t, nil)
	for _, name := range []string{"hydrastore-20200101T000000Z.backup", "hydrastore-20200102T000000Z.backup",
		"hydrastore-2020.backup", "notes.txt"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	code := make(chan int, 1)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	program := cli.Program{
		Args:   strings.Fields("backup --every 1h --keep 2 --dir " + dir + socketOf(one)),
		Stdout: io.Discard,
		Stderr: io.Discard,
	}
	go func() { code <- program.Run(ctx) }()
	deadline := time.Now().Add(time.Minute)
	for _, err := os.Stat(filepath.Join(dir, "hydrastore-20200101T000000Z.backup")); err == nil; _,
		err = os.Stat(filepath.Join(dir, "hydrastore-20200101T000000Z.backup")) {
		if time.Now().After(deadline) {
			t.Fatal("the oldest backup is still there")
		}
		time.Sleep(10 * time.Millisecond)
	}
	stop()
	if c := <-code; c != 0 {
		t.Errorf("stopped with exit code %d", c)
	}
	var left []string
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		left = append(left, e.Name())
	}
	if err != nil || len(left) != 4 {
		t.Fatalf("left: %v, %v", left, err)
	}
	if left[0] != "hydrastore-2020.backup" || left[1] != "hydrastore-20200102T000000Z.backup" || left[3] != "notes.txt" {
		t.Errorf("left: %v", left)
	}
}
