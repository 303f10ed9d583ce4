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

// queryAll runs a query over all audit files in dir.
func queryAll(t *testing.T, dir string, q audit.Query) audit.QueryResult {
	t.Helper()
	files, err := audit.ListLogFiles(filepath.Join(dir, "audit.log"))
	if err != nil {
		t.Fatal(err)
	}
	r := audit.NewReader(q)
	for _, name := range files {
		if err := r.ReadFile(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	return r.Result()
}

// descriptions returns the descriptions of the lines in a result.
func descriptions(a audit.QueryResult) string {
	var all []string
	for _, l := range a.Lines {
		all = append(all, l.Description())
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

// The reader explains why a session ended, also across rotated files.
func TestReader_ExplainsSessionEnd(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	auditLog := open(t, testConfig(dir))
	rotate := func(name string) {
		t.Helper()
		if err := os.Rename(filepath.Join(dir, "audit.log"), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		if err := auditLog.Reopen(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	phone, laptop, root := session.ID{1}, session.ID{2}, fsm.Actor{User: "root"}
	home := netip.MustParseAddr("192.0.2.7")
	auditLog.RecordAppliedEntry(1, at(start), []fsm.Event{
		{Kind: fsm.EventLogin, User: "ada", Session: phone, Method: "trusted", Address: home, Actor: fsm.Actor{User: "shop"}},
		{Kind: fsm.EventLogin, User: "bob", Session: session.ID{3}, Method: "password"},
		{Kind: fsm.EventLogin, User: "ada", Session: laptop, Method: "password"},
	})
	if err := auditLog.Flush(1); err != nil {
		t.Fatal(err)
	}
	rotate("audit.log.2")
	compress(t, filepath.Join(dir, "audit.log.2"))
	auditLog.RecordAppliedEntry(2, at(start+60_000), []fsm.Event{
		{Kind: fsm.EventSessionEnded, User: "ada", Session: phone, Cause: fsm.CauseIdle, Address: home},
		{Kind: fsm.EventUserChanged, User: "ada", PasswordChanged: true, Actor: root},
	})
	if err := auditLog.Flush(2); err != nil {
		t.Fatal(err)
	}
	rotate("audit.log-20260301")
	auditLog.RecordAppliedEntry(
		3,
		at(start+120_000),
		[]fsm.Event{{Kind: fsm.EventSessionEnded, User: "ada", Session: laptop, Cause: fsm.CauseUser}},
	)
	closeLog(t, auditLog)

	idle := "logged out, because the session was not used for its idle timeout"
	password := "logged out, because the user got a new password, by root"
	for name, c := range map[string]struct {
		query audit.Query
		want  []string
	}{
		"user": {audit.Query{User: "ada"}, []string{
			"logged in through the service shop", "logged in with a password", idle,
			"user changed, with a new password, by root",
			password,
		}},
		"session": {audit.Query{Session: laptop.String()}, []string{"logged in with a password", password}},
		"address": {audit.Query{Address: home}, []string{"logged in through the service shop", idle}},
		"newest":  {audit.Query{Limit: 1}, []string{password}},
		"a minute": {audit.Query{User: "ada", From: time.UnixMilli(start + 1), Until: time.UnixMilli(start + 60_001),
			Limit: 1}, []string{"user changed, with a new password, by root"}},
		"nothing": {audit.Query{User: "eve"}, nil},
	} {
		if got := queryAll(t, dir, c.query); descriptions(got) != strings.Join(c.want, "\n") ||
			got.Truncated != (c.query.Limit > 0) {
			t.Errorf("%s: got, cut %v:\n%s\nwant:\n%s", name, got.Truncated, descriptions(got), strings.Join(c.want, "\n"))
		}
	}
}

// Identical lines from several nodes are returned once, and lines truncated by a crash are skipped.
func TestReader_DeduplicatesAcrossNodes(t *testing.T) {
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
		"another node's audit log"
	if got := descriptions(r.Result()); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// Every cause has a readable description.
func TestDescription_CoversEveryCause(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, c := range fsm.SessionEndCauses() {
		l := audit.MatchedLine{Line: audit.Line{Event: string(fsm.EventSessionEnded), Cause: c.String()}}
		text := l.Description()
		if !strings.HasPrefix(text, "logged out") || strings.HasSuffix(text, ": "+c.String()) || seen[text] {
			t.Errorf("the cause %s is described as %q", c, text)
		}
		seen[text] = true
	}
}

// A size-limited audit log drops only its oldest lines.
func TestRotate_DropsOldestLines(t *testing.T) {
	t.Parallel()
	c := testConfig(t.TempDir())
	c.MaxBytes = 8_000
	synctest.Test(t, func(t *testing.T) {
		auditLog := open(t, c)
		for index := range uint64(200) {
			auditLog.RecordAppliedEntry(index+1, at(start+int64(index)), events(index+1, 5))
			time.Sleep(time.Second) // fake clock; each sync checks the size
		}
		closeLog(t, auditLog)
	})
	dir := filepath.Dir(c.File)
	files, err := audit.ListLogFiles(c.File)
	if err != nil || len(files) != 8 {
		t.Fatalf("got the files %v, %v; want 8", files, err)
	}
	total := 0
	for _, name := range files {
		total += len(readFile(t, name))
	}
	got := queryAll(t, dir, audit.Query{}).Lines
	if total < 6_000 || total > 16_000 || len(got) < 50 || got[len(got)-1].Index != 200 {
		t.Fatalf("%d bytes, %d lines", total, len(got))
	}
	for i, l := range got {
		if want := 1_000 - len(got) + i; int(l.Index-1)*5+l.Position != want {
			t.Fatalf("line %d is %d of entry %d, want all lines from some line on", i, l.Position, l.Index)
		}
	}
}
