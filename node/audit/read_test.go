package audit_test

import (
	"bytes"
	"compress/gzip"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

// answer reads all files of the trail in dir.
func answer(t *testing.T, dir string, q audit.Query) audit.Answer {
	t.Helper()
	files, err := audit.Files(filepath.Join(dir, "audit.log"))
	if err != nil {
		t.Fatal(err)
	}
	r := audit.NewReader(q)
	for _, name := range files {
		if err := r.File(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	return r.Answer()
}

// words are what people read of an answer.
func words(a audit.Answer) string {
	var all []string
	for _, l := range a.Lines {
		all = append(all, l.Words())
	}
	return strings.Join(all, "\n")
}

// compress replaces a file by its compressed form, as logrotate does.
func compress(t *testing.T, path string) {
	t.Helper()
	var out bytes.Buffer
	zip := gzip.NewWriter(&out)
	if _, err := zip.Write(readFile(t, path)); err != nil {
		t.Fatal(err)
	}
	if err := zip.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path+".gz", out.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
}

// TestTheTrailSaysWhyASessionEnded reads what a trail wrote, with the files that it was renamed to.
func TestTheTrailSaysWhyASessionEnded(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	trail := open(t, settings(dir))
	rotate := func(name string) {
		t.Helper()
		if err := os.Rename(filepath.Join(dir, "audit.log"), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		if err := trail.Reopen(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	phone, laptop, root := session.ID{1}, session.ID{2}, fsm.Actor{User: "root"}
	home := netip.MustParseAddr("192.0.2.7")
	trail.Entry(1, start, []fsm.Event{
		{Kind: fsm.EventLogin, User: "ada", Session: phone, Method: "trusted", Address: home, Actor: fsm.Actor{User: "shop"}},
		{Kind: fsm.EventLogin, User: "bob", Session: session.ID{3}, Method: "password"},
		{Kind: fsm.EventLogin, User: "ada", Session: laptop, Method: "password"},
	})
	if err := trail.Flush(1); err != nil {
		t.Fatal(err)
	}
	rotate("audit.log.2")
	compress(t, filepath.Join(dir, "audit.log.2"))
	trail.Entry(2, start+60_000, []fsm.Event{
		{Kind: fsm.EventSessionEnded, User: "ada", Session: phone, Cause: fsm.CauseIdle, Address: home},
		{Kind: fsm.EventUserChanged, User: "ada", PasswordChanged: true, Actor: root},
	})
	if err := trail.Flush(2); err != nil {
		t.Fatal(err)
	}
	rotate("audit.log-20260301")
	trail.Entry(
		3,
		start+120_000,
		[]fsm.Event{{Kind: fsm.EventSessionEnded, User: "ada", Session: laptop, Cause: fsm.CauseUser}},
	)
	closeTrail(t, trail)

	idle := "logged out, because the session was not used for its idle timeout"
	password := "logged out, because the user got another password, by root"
	for name, c := range map[string]struct {
		query audit.Query
		want  []string
	}{
		"user": {audit.Query{User: "ada"}, []string{
			"logged in through the service shop", "logged in with a password", idle, "user changed, another password, by root",
			password,
		}},
		"session": {audit.Query{Session: laptop.String()}, []string{"logged in with a password", password}},
		"address": {audit.Query{Address: home}, []string{"logged in through the service shop", idle}},
		"newest":  {audit.Query{Most: 1}, []string{password}},
		"a minute": {audit.Query{User: "ada", From: time.UnixMilli(start + 1), Until: time.UnixMilli(start + 60_001),
			Most: 1}, []string{"user changed, another password, by root"}},
		"nothing": {audit.Query{User: "eve"}, nil},
	} {
		if got := answer(t, dir, c.query); words(got) != strings.Join(c.want, "\n") || got.Cut != (c.query.Most > 0) {
			t.Errorf("%s: got, cut %v:\n%s\nwant:\n%s", name, got.Cut, words(got), strings.Join(c.want, "\n"))
		}
	}
}

// TestLinesOfSeveralNodesAreShownOnce: nodes write the same lines, and none of a crash is shown.
func TestLinesOfSeveralNodesAreShownOnce(t *testing.T) {
	t.Parallel()
	line := `{"time":"2026-03-01T09:30:00.120Z","event":"session_ended","index":7,"position":0,"user":"ada","cause":"absolute"}`
	gap := `{"time":"2026-03-01T09:30:00.130Z","event":"gap","index":9,"position":-1,"reason":"snapshot","from_index":8,"to_index":9,"node":"n1"}`
	r := audit.NewReader(audit.Query{User: "ada"})
	for _, text := range []string{line + "\n" + gap + "\n" + line[:40], `{"level":"INFO","msg":"a line of the log"}` + "\n" + line + "\n"} {
		if err := r.Read(t.Context(), strings.NewReader(text)); err != nil {
			t.Fatal(err)
		}
	}
	want := "logged out, because the session reached its absolute lifetime\nLINES ARE MISSING HERE (snapshot): look at " +
		"another node's trail"
	if got := words(r.Answer()); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestEveryCauseHasWords: the reader of a trail need not know the names of causes.
func TestEveryCauseHasWords(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, c := range fsm.Causes() {
		l := audit.Match{Line: audit.Line{Event: string(fsm.EventSessionEnded), Cause: c.String()}}
		text := l.Words()
		if !strings.HasPrefix(text, "logged out") || strings.HasSuffix(text, ": "+c.String()) || seen[text] {
			t.Errorf("the cause %s is told as %q", c, text)
		}
		seen[text] = true
	}
}

// TestATrailOfLimitedSizeForgetsItsOldestLines: nothing else is lost, and the newest lines are all there.
func TestATrailOfLimitedSizeForgetsItsOldestLines(t *testing.T) {
	t.Parallel()
	c := settings(t.TempDir())
	c.MaxBytes = 8_000
	synctest.Test(t, func(t *testing.T) {
		trail := open(t, c)
		for index := range uint64(200) {
			trail.Entry(index+1, start+int64(index), events(index+1, 5))
			time.Sleep(time.Second) // of the fake clock: each flush looks at the size
		}
		closeTrail(t, trail)
	})
	dir := filepath.Dir(c.File)
	files, err := audit.Files(c.File)
	if err != nil || len(files) != 8 {
		t.Fatalf("got the files %v, %v; want 8", files, err)
	}
	total := 0
	for _, name := range files {
		total += len(readFile(t, name))
	}
	got := answer(t, dir, audit.Query{}).Lines
	if total < 6_000 || total > 16_000 || len(got) < 50 || got[len(got)-1].Index != 200 {
		t.Fatalf("%d bytes, %d lines", total, len(got))
	}
	for i, l := range got {
		if want := 1_000 - len(got) + i; int(l.Index-1)*5+l.Position != want {
			t.Fatalf("line %d is %d of entry %d, want all lines from some line on", i, l.Position, l.Index)
		}
	}
}
