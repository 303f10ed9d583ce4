package audit_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

const start = int64(1_700_000_000_000)

// A line is identified by its index and position.
type logPosition struct {
	Index    uint64
	Position int
}

// parsedLine is a line as a consumer decodes it.
type parsedLine struct {
	logPosition
	Event, Reason     string
	From              uint64 `json:"from_index"`
	To                uint64 `json:"to_index"`
	Count             uint64
	SessionID, Policy string
}

// testConfig returns a configuration with its files in dir.
func testConfig(dir string) audit.Config {
	return audit.Config{
		File: filepath.Join(
			dir,
			"audit.log",
		), CheckpointFile: filepath.Join(dir, "audit.mark"), Node: "n1", Logger: slog.New(slog.DiscardHandler),
	}
}

func open(t *testing.T, c audit.Config) *audit.Log {
	t.Helper()
	auditLog, err := audit.Open(c)
	if err != nil {
		t.Fatal(err)
	}
	return auditLog
}

func closeLog(t *testing.T, auditLog *audit.Log) {
	t.Helper()
	if err := auditLog.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// events returns n logins whose user names encode their positions.
func events(index uint64, n int) []fsm.Event {
	out := make([]fsm.Event, n)
	for i := range out {
		out[i] = fsm.Event{Kind: fsm.EventLogin, User: fmt.Sprintf("user-%d-%d", index, i)}
	}
	return out
}

// linesOf parses lines, skipping those truncated by a crash.
func linesOf(t *testing.T, text []byte) (lines []parsedLine) {
	t.Helper()
	for l := range bytes.Lines(text) {
		var r parsedLine
		if json.Unmarshal(l, &r) == nil {
			lines = append(lines, r)
		}
	}
	return lines
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// excerpt returns a few positions starting at i.
func excerpt(p []logPosition, i int) []logPosition { return p[min(i, len(p)):min(i+5, len(p))] }

func wantPositions(t *testing.T, lines []parsedLine, want []logPosition) {
	t.Helper()
	var got []logPosition
	for _, l := range lines {
		got = append(got, l.logPosition)
	}
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Fatalf("%d lines, want %d; from line %d on got %v, want %v", len(got), len(want), i, excerpt(got, i),
				excerpt(want, i))
		}
	}
}

// The names, order and format of the fields are stable.
func TestLine_StableFormat(t *testing.T) {
	t.Parallel()
	c := testConfig(t.TempDir())
	auditLog := open(t, c)
	id, actor := session.ID{1}, session.ID{2}
	before := contract.DefaultPolicy()
	after := before
	after.MaxSessionsPerUser = 5
	after.IdleTimeout, after.TouchWindow, after.AttributesWrite = 90*time.Second, 1500*time.Millisecond,
		session.WriteByBearer
	auditLog.RecordAppliedEntry(7, at(start), []fsm.Event{
		{
			Kind:      fsm.EventLogin,
			User:      "ada",
			Session:   id,
			Number:    3,
			Policy:    "default",
			Address:   netip.MustParseAddr("192.0.2.1"),
			UserAgent: "a\n\"b\"<",
			Method:    "trusted",
			Actor:     fsm.Actor{User: "app", Session: actor, Address: netip.MustParseAddr("2001:db8::1")},
		},
		{Kind: fsm.EventSessionEnded, User: "ada", Session: id, Number: 3, Policy: "default", Cause: fsm.CauseAbsolute},
		{
			Kind:         fsm.EventPolicyChanged,
			Policy:       "default",
			Version:      7,
			PolicyBefore: &before,
			PolicyAfter:  &after,
			Actor:        fsm.Actor{System: true},
		},
		{Kind: fsm.EventUserCreated, User: "bob", Version: 8, PasswordChanged: true,
			UserAfter: &session.User{
				Name:        "bob",
				Roles:       []session.Role{session.RoleUser},
				Version:     8,
				CreatedAt:   time.UnixMilli(start),
				HasPassword: true,
				Sessions:    4,
			}},
		{Kind: fsm.EventLoginFailed, Reason: "unreported", Count: 12, Method: "password"},
	})
	auditLog.RecordSnapshotRestore(20, at(start+1))
	closeLog(t, auditLog)
	want := strings.Join([]string{
		`{"time":"2023-11-14T22:13:20.000Z","event":"login","index":7,"position":0,"user":"ada","session_id":"` + id.String() + `","number":3,"policy":"default","client_ip":"192.0.2.1","user_agent":"a\n\"b\"<","method":"trusted","actor":"app","actor_session_id":"` + actor.String() + `","actor_ip":"2001:db8::1"}`,
		`{"time":"2023-11-14T22:13:20.000Z","event":"session_ended","index":7,"position":1,"user":"ada","session_id":"` + id.String() + `","number":3,"policy":"default","cause":"absolute"}`,
		`{"time":"2023-11-14T22:13:20.000Z","event":"policy_changed","index":7,"position":2,"policy":"default","version":7,"changes":{"attributes_write":{"from":"service","to":"bearer"},"idle_timeout_s":{"from":1800,"to":90},"max_sessions_per_user":{"from":0,"to":5},"touch_window_s":{"from":-1,"to":1.5}},"system":true}`,
		`{"time":"2023-11-14T22:13:20.000Z","event":"user_created","index":7,"position":3,"user":"bob","version":8,"password_changed":true,"changes":{"disabled":{"to":false},"email":{"to":""},"groups":{"to":[]},"md5_login":{"to":false},"policies":{"to":[]},"roles":{"to":["user"]},"sites":{"to":[]}}}`,
		`{"time":"2023-11-14T22:13:20.000Z","event":"login_failed","index":7,"position":4,"method":"password","reason":"unreported","count":12}`,
		`{"time":"2023-11-14T22:13:20.001Z","event":"gap","index":20,"position":-1,"reason":"snapshot","from_index":8,"to_index":20,"node":"n1"}`,
	}, "\n") + "\n"
	if got := string(readFile(t, c.File)); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if info, err := os.Stat(c.File); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file's mode: got %v, %v; want 0600", info.Mode(), err)
	}
}

// history generates a log in which many entries have no events.
func history(r *rand.Rand, entries uint64) (sizes []int, want []logPosition) {
	for index := range entries {
		n := max(0, r.IntN(9)-4)
		sizes = append(sizes, n)
		for position := range n {
			want = append(want, logPosition{index + 1, position})
		}
	}
	return sizes, want
}

// The audit log is killed at random moments, sometimes with its unsynced tail truncated or corrupt. It is restarted on
// what is left, and the log is replayed from a snapshot no later than the checkpoint. Each line must appear once, in
// order.
func TestLog_CrashesNeitherRepeatNorLoseLines(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Count(8, 30)) {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 9))
			sizes, want := history(r, 120)
			dir := t.TempDir()
			for done := false; !done; {
				from := uint64(0)
				if i := checkpointOf(t, dir).Index; i > 0 {
					from = r.Uint64N(i + 1)
				}
				to := min(uint64(len(sizes)), checkpointOf(t, dir).Index+1+r.Uint64N(60))
				done = to == uint64(len(sizes)) && r.IntN(2) == 0
				dir = runAndCrash(t, r, dir, sizes, from, to, done)
			}
			wantPositions(t, linesOf(t, readFile(t, filepath.Join(dir, "audit.log"))), want)
		})
	}
}

// runAndCrash runs an audit log in dir over the entries in (from, to]. It returns a directory with the state after a
// kill, or dir itself after a graceful close.
func runAndCrash(t *testing.T, r *rand.Rand, dir string, sizes []int, from, to uint64, gracefully bool) string {
	t.Helper()
	auditLog := open(t, testConfig(dir))
	auditLog.RecordSnapshotRestore(from, at(start))
	var settled uint64
	for index := from + 1; index <= to; index++ {
		auditLog.RecordAppliedEntry(index, at(start), events(index, sizes[index-1]))
		if r.IntN(25) == 0 {
			if err := auditLog.Flush(index); err != nil {
				t.Fatal(err)
			}
			settled = index
		}
	}
	if r.IntN(2) == 0 { // let some of it be written
		testutil.Eventually(t, "the queue to empty", func() bool { return auditLog.Metrics().Waiting == 0 })
	}
	if gracefully {
		closeLog(t, auditLog)
		return dir
	}
	left := t.TempDir()
	copyFile(t, filepath.Join(dir, "audit.mark"), filepath.Join(left, "audit.mark"))
	copyFile(t, filepath.Join(dir, "audit.log"), filepath.Join(left, "audit.log"))
	closeLog(t, auditLog) // the copy is unaffected
	mark := checkpointOf(t, left)
	if mark.Index < settled {
		t.Fatalf("settled up to %d, the checkpoint has %d", settled, mark.Index)
	}
	rename(t, left, dir)
	corruptTail(t, r, left, mark.Offset)
	return left
}

// rename points the checkpoint at the file in the new directory.
func rename(t *testing.T, left, dir string) {
	t.Helper()
	path := filepath.Join(left, "audit.mark")
	text := strings.ReplaceAll(
		string(readFile(t, path)),
		filepath.Join(dir, "audit.log"),
		filepath.Join(left, "audit.log"),
	)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// corruptTail truncates the file somewhere after the synced part, or fills its end with zeros.
func corruptTail(t *testing.T, r *rand.Rand, dir string, flushed int64) {
	t.Helper()
	path := filepath.Join(dir, "audit.log")
	text := readFile(t, path)
	at := flushed + r.Int64N(int64(len(text))-flushed+1)
	switch r.IntN(3) {
	case 0:
		text = text[:at]
	case 1:
		clear(text[at:])
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A kill may cut a write between a line and its line feed. The line is whole, and is not written again.
func TestRecover_KeepsLineWithoutLineFeed(t *testing.T) {
	t.Parallel()
	c := testConfig(t.TempDir())
	auditLog := open(t, c)
	auditLog.RecordAppliedEntry(1, at(start), events(1, 1))
	closeLog(t, auditLog)
	mark := readFile(t, c.CheckpointFile)
	auditLog = open(t, c)
	auditLog.RecordAppliedEntry(2, at(start), events(2, 2))
	closeLog(t, auditLog)
	if err := errors.Join(
		os.WriteFile(c.CheckpointFile, mark, 0o600),
		os.WriteFile(c.File, bytes.TrimSuffix(readFile(t, c.File), []byte("\n")), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	auditLog = open(t, c)
	auditLog.RecordAppliedEntry(2, at(start), events(2, 2))
	auditLog.RecordAppliedEntry(3, at(start), events(3, 1))
	closeLog(t, auditLog)
	wantPositions(t, linesOf(t, readFile(t, c.File)), []logPosition{{1, 0}, {2, 0}, {2, 1}, {3, 0}})
}

type checkpointFile struct {
	Index  uint64
	Offset int64
}

func checkpointOf(t *testing.T, dir string) (m checkpointFile) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "audit.mark"))
	if errors.Is(err, os.ErrNotExist) {
		return m
	}
	if err := errors.Join(err, json.Unmarshal(text, &m)); err != nil {
		t.Fatal(err)
	}
	return m
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	if err := os.WriteFile(to, readFile(t, from), 0o600); err != nil {
		t.Fatal(err)
	}
}

// blockingWriter is an output that can be made to block or fail.
type blockingWriter struct {
	mu      sync.Mutex
	free    *sync.Cond
	blocked bool
	broken  int // the number of writes that fail after half of their bytes
	text    bytes.Buffer
}

func newBlockingWriter() *blockingWriter {
	v := &blockingWriter{}
	v.free = sync.NewCond(&v.mu)
	return v
}

func (v *blockingWriter) Write(p []byte) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for v.blocked {
		v.free.Wait()
	}
	if v.broken > 0 {
		v.broken--
		n, _ := v.text.Write(p[:len(p)/2])
		return n, io.ErrShortWrite
	}
	return v.text.Write(p)
}

func (v *blockingWriter) set(shut bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.blocked = shut
	v.free.Broadcast()
}

func (v *blockingWriter) bytes() []byte {
	v.mu.Lock()
	defer v.mu.Unlock()
	return bytes.Clone(v.text.Bytes())
}

// While the output is blocked, RecordAppliedEntry never waits, and the gap line counts exactly the dropped lines.
func TestQueue_CountsOverflowInGap(t *testing.T) {
	t.Parallel()
	const entries, limit = 5_000, 100
	v := newBlockingWriter()
	v.set(true)
	c := testConfig(t.TempDir())
	c.File, c.Output, c.QueueLines = audit.Stdout, v, limit
	auditLog := open(t, c)
	for index := range uint64(entries) {
		auditLog.RecordAppliedEntry(index+1, at(start), events(index+1, 2))
	}
	if w := auditLog.Metrics().Waiting; w > limit {
		t.Errorf("%d lines wait, at most %d may", w, limit)
	}
	v.set(false)
	testutil.Eventually(
		t,
		"the gap",
		func() bool { return bytes.Contains(v.bytes(), []byte(`"gap"`)) && auditLog.Metrics().Waiting == 0 },
	)
	auditLog.RecordAppliedEntry(entries+1, at(start), events(entries+1, 1)) // a gap ends
	closeLog(t, auditLog)
	next, lost := uint64(1), uint64(0)
	for _, l := range linesOf(t, v.bytes()) {
		switch {
		case l.Event == "gap":
			if l.Reason != "queue_full" || l.From != next || l.To < l.From || l.Count != 2*(l.To-l.From+1) || l.Index != l.To {
				t.Fatalf("after entry %d: gap %+v", next-1, l)
			}
			next, lost = l.To+1, lost+l.Count
		case l.Index == next && (l.Position == 1 || l.Index == entries+1):
			next++
		case l.Index != next:
			t.Fatalf("got line %+v, want one of entry %d", l, next)
		}
	}
	if f := auditLog.Metrics(); next != entries+2 || lost == 0 || f.Lost != lost ||
		f.Written != uint64(len(linesOf(t, v.bytes()))) {
		t.Errorf("the lines end before entry %d; %d lost, figures %+v", next, lost, f)
	}
}

func TestFlush_WaitsLongOnlyOncePerStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		output := newBlockingWriter()
		c := testConfig(t.TempDir())
		c.File, c.Output = audit.Stdout, output
		auditLog := open(t, c)
		defer closeLog(t, auditLog)
		for index := uint64(1); index <= 2; index++ {
			output.set(true)
			auditLog.RecordAppliedEntry(index, at(start), events(index, 1))
			for _, want := range []time.Duration{10 * time.Second, 250 * time.Millisecond} {
				began := time.Now()
				if err := auditLog.Flush(index); err == nil || time.Since(began) != want {
					t.Errorf("stall %d: got %v after %v, want an error after %v", index, err, time.Since(began), want)
				}
			}
			output.set(false)
			synctest.Wait()
		}
	})
}

func TestLog_WaitsForSpaceWithoutDelayingSnapshots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var hasSpace atomic.Bool
		c := testConfig(t.TempDir())
		c.CheckSpace = func() error {
			if !hasSpace.Load() {
				return errors.New("no space")
			}
			return nil
		}
		auditLog := open(t, c)
		auditLog.RecordAppliedEntry(1, at(start), events(1, 2))
		began := time.Now()
		if err := auditLog.Flush(1); err == nil || time.Since(began) != 250*time.Millisecond {
			t.Errorf("Flush: got %v after %v, want an error after 250ms", err, time.Since(began))
		}
		wantPositions(t, linesOf(t, readFile(t, c.File)), nil)
		hasSpace.Store(true)
		closeLog(t, auditLog)
		wantPositions(t, linesOf(t, readFile(t, c.File)), []logPosition{{1, 0}, {1, 1}})
	})
}

func TestClose_DoesNotWaitForSpace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		errNoSpace := errors.New("no space")
		c := testConfig(t.TempDir())
		c.CheckSpace = func() error { return errNoSpace }
		auditLog := open(t, c)
		auditLog.RecordAppliedEntry(1, at(start), events(1, 1))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := auditLog.Close(ctx); !errors.Is(err, errNoSpace) {
			t.Errorf("got %v, want the error of CheckSpace", err)
		}
	})
}

// A retry does not repeat the bytes of a partial write.
func TestLog_RetriesFailedWrite(t *testing.T) {
	t.Parallel()
	v := newBlockingWriter()
	v.broken = 3
	c := testConfig(t.TempDir())
	c.File, c.Output = audit.Stdout, v
	auditLog := open(t, c)
	auditLog.RecordAppliedEntry(1, at(start), events(1, 3))
	testutil.Eventually(t, "the lines", func() bool { return auditLog.Metrics().Written == 3 })
	closeLog(t, auditLog)
	wantPositions(t, linesOf(t, v.bytes()), []logPosition{{1, 0}, {1, 1}, {1, 2}})
	if f := auditLog.Metrics(); f.Failed != 3 || f.Lost != 0 {
		t.Errorf("figures %+v, want 3 failed writes", f)
	}
}

func TestRestored_LogsGap(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	c := testConfig(t.TempDir())
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	auditLog := open(t, c)
	auditLog.RecordAppliedEntry(1, at(start), events(1, 1))
	auditLog.RecordSnapshotRestore(1, at(start))
	auditLog.RecordSnapshotRestore(9, at(start))
	closeLog(t, auditLog)
	if got := log.String(); strings.Count(got, "has a gap") != 1 || !strings.Contains(got, "from_index=2 to_index=9") {
		t.Errorf("got the log %q, want one warning about the entries 2 to 9", got)
	}
}

// The gap covers only the entries that the audit log has not seen.
func TestRestored_WritesGap(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	auditLog := open(t, testConfig(dir))
	auditLog.RecordAppliedEntry(1, at(start), events(1, 1))
	auditLog.RecordAppliedEntry(2, at(start), nil)
	auditLog.RecordSnapshotRestore(9, at(start))
	auditLog.RecordAppliedEntry(10, at(start), events(10, 1))
	closeLog(t, auditLog)
	auditLog = open(t, testConfig(dir)) // the node's own snapshot skips nothing
	auditLog.RecordSnapshotRestore(10, at(start))
	auditLog.RecordAppliedEntry(11, at(start), events(11, 1))
	closeLog(t, auditLog)
	auditLog = open(t, testConfig(dir))
	auditLog.RecordSnapshotRestore(15, at(start))
	auditLog.RecordSnapshotRestore(18, at(start))
	closeLog(t, auditLog)
	lines := linesOf(t, readFile(t, filepath.Join(dir, "audit.log")))
	wantPositions(t, lines, []logPosition{{1, 0}, {9, -1}, {10, 0}, {11, 0}, {15, -1}, {18, -1}})
	for i, want := range map[int][2]uint64{1: {3, 9}, 4: {12, 15}, 5: {16, 18}} {
		if l := lines[i]; l.From != want[0] || l.To != want[1] || l.Event != "gap" || l.Reason != "snapshot" {
			t.Errorf("gap %d: got %+v, want %v", i, l, want)
		}
	}
}

// Standard output cannot be read back, so the checkpoint follows every write.
func TestStdout_NoRepeatsAfterRestart(t *testing.T) {
	t.Parallel()
	c := testConfig(t.TempDir())
	v := newBlockingWriter()
	c.File, c.Output = audit.Stdout, v
	var want []logPosition
	for run := range uint64(4) {
		auditLog := open(t, c)
		for index := uint64(1); index <= 5*(run+1); index++ {
			auditLog.RecordAppliedEntry(index, at(start), events(index, 1))
		}
		for index := 5*run + 1; index <= 5*(run+1); index++ {
			want = append(want, logPosition{index, 0})
		}
		// No Close: simulate a kill once the checkpoint is on disk.
		testutil.Eventually(t, "the mark",
			func() bool { return checkpointOf(t, filepath.Dir(c.CheckpointFile)).Index == 5*(run+1) })
		defer func() { closeLog(t, auditLog) }()
	}
	wantPositions(t, linesOf(t, v.bytes()), want)
}

// A kill right after the reopen repeats nothing.
func TestReopen_ReleasesRenamedFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := testConfig(dir)
	auditLog := open(t, c)
	auditLog.RecordAppliedEntry(1, at(start), events(1, 2))
	old := filepath.Join(dir, "audit.log.1")
	testutil.Eventually(t, "the first lines", func() bool { return auditLog.Metrics().Written == 2 })
	if err := os.Rename(c.File, old); err != nil {
		t.Fatal(err)
	}
	auditLog.RecordAppliedEntry(2, at(start), events(2, 1))
	if err := auditLog.Reopen(t.Context()); err != nil {
		t.Fatal(err)
	}
	again := open(t, c) // the first one was killed
	for index := range uint64(3) {
		again.RecordAppliedEntry(index+1, at(start), events(index+1, 1))
	}
	closeLog(t, again)
	closeLog(t, auditLog)
	wantPositions(t, linesOf(t, readFile(t, old)), []logPosition{{1, 0}, {1, 1}, {2, 0}})
	wantPositions(t, linesOf(t, readFile(t, c.File)), []logPosition{{3, 0}})
}

func TestReopen_KeepsOldFileOnFailure(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "logs")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	c := testConfig(dir)
	c.CheckpointFile = filepath.Join(t.TempDir(), "audit.mark")
	auditLog := open(t, c)
	moved := dir + ".moved"
	if err := os.Rename(dir, moved); err != nil {
		t.Fatal(err)
	}
	if err := auditLog.Reopen(t.Context()); err == nil {
		t.Error("reopened in a deleted directory")
	}
	auditLog.RecordAppliedEntry(1, at(start), events(1, 1))
	closeLog(t, auditLog)
	wantPositions(t, linesOf(t, readFile(t, filepath.Join(moved, "audit.log"))), []logPosition{{1, 0}})
}

// Lines from an earlier node whose data directory is gone must not suppress the lines of this one.
func TestOpen_IgnoresLinesOfAnotherLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := testConfig(dir)
	auditLog := open(t, c)
	auditLog.RecordAppliedEntry(500, at(start), events(500, 1))
	closeLog(t, auditLog)
	c.CheckpointFile = filepath.Join(t.TempDir(), "audit.mark")
	auditLog = open(t, c)
	auditLog.RecordAppliedEntry(3, at(start), events(3, 1))
	closeLog(t, auditLog)
	wantPositions(t, linesOf(t, readFile(t, c.File)), []logPosition{{500, 0}, {3, 0}})
}

// With a corrupt checkpoint, lines are repeated rather than lost.
func TestOpen_CorruptCheckpointRepeatsLines(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "{", `{"index":"x"}`, strings.Repeat("9", 20_000)} {
		c := testConfig(t.TempDir())
		if err := os.WriteFile(c.CheckpointFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		auditLog := open(t, c)
		auditLog.RecordAppliedEntry(1, at(start), events(1, 1))
		closeLog(t, auditLog)
		wantPositions(t, linesOf(t, readFile(t, c.File)), []logPosition{{1, 0}})
		if !strings.Contains(log.String(), "corrupt") {
			t.Errorf("checkpoint %.20q: nothing was logged", text)
		}
	}
}

// With nodes=leader, a node writes only the entries proposed while it led, but checkpoints all of them.
func TestLog_LeaderOnly(t *testing.T) {
	t.Parallel()
	c := testConfig(t.TempDir())
	c.Nodes = audit.LeaderOnly
	auditLog := open(t, c)
	for index, leads := range []bool{false, true, true, false, true} {
		auditLog.RecordLeaderChange(leads)
		auditLog.RecordAppliedEntry(uint64(index+1), at(start), events(uint64(index+1), 1))
	}
	if err := auditLog.Flush(5); err != nil {
		t.Fatal(err)
	}
	closeLog(t, auditLog)
	wantPositions(t, linesOf(t, readFile(t, c.File)), []logPosition{{2, 0}, {3, 0}, {5, 0}})
	if m := checkpointOf(t, filepath.Dir(c.CheckpointFile)); m.Index != 5 {
		t.Errorf("the mark is at %d, want 5", m.Index)
	}
}

// An unusable output is reported by Open.
func TestOpen_RejectsBadOutput(t *testing.T) {
	t.Parallel()
	for name, path := range map[string]string{"a directory": t.TempDir(),
		"in a missing directory": filepath.Join(t.TempDir(), "no",
			"audit.log"), "a device": os.DevNull} {
		c := testConfig(t.TempDir())
		c.File = path
		if auditLog, err := audit.Open(c); err == nil {
			t.Errorf("%s was opened", name)
			closeLog(t, auditLog)
		}
	}
	if err := (audit.Config{Nodes: "some"}).Validate(); err == nil {
		t.Error("nodes: some was taken")
	}
}

// Close gives up on a blocked output.
func TestClose_TimesOut(t *testing.T) {
	t.Parallel()
	v := newBlockingWriter()
	c := testConfig(t.TempDir())
	c.File, c.Output = audit.Stdout, v
	auditLog := open(t, c)
	v.set(true)
	auditLog.RecordAppliedEntry(1, at(start), events(1, 1))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := auditLog.Close(ctx); err == nil {
		t.Error("closed, with a write under way")
	}
	v.set(false)
	if err := auditLog.Close(t.Context()); err == nil { // waits for the write in progress
		t.Error("closed twice")
	}
}

func at(clockMS int64) audit.EntryTime { return audit.EntryTime{ClockMS: clockMS} }
