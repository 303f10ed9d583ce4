package audit_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/session"
)

// historyDescriptions reads all pages of a history and returns the descriptions, newest first.
func historyDescriptions(t *testing.T, dir string, q session.HistoryQuery) (words []string) {
	t.Helper()
	for pages := 0; ; pages++ {
		h, err := audit.ReadHistory(t.Context(), filepath.Join(dir, "audit.log"), q, 0)
		if err != nil || pages > 10_000 {
			t.Fatalf("page %d: %v", pages, err)
		}
		for _, e := range h.Events {
			words = append(words, e.Description)
		}
		if h.Next == "" {
			if !h.ReadBackTo.IsZero() && !h.ReadBackTo.Before(q.Since) {
				t.Fatalf("no more pages, but the audit log was read back only to %v", h.ReadBackTo)
			}
			return words
		}
		q.Before = h.Next
	}
}

// The cluster started two hours ahead, and the clocks were corrected after the second login.
func TestHistory_SpansCorrectionOfClocks(t *testing.T) {
	t.Parallel()
	const offset = fsm.WallOffset(-2 * time.Hour / time.Millisecond)
	dir := t.TempDir()
	auditLog := open(t, testConfig(dir))
	times := []audit.EntryTime{
		{ClockMS: start},
		{ClockMS: start + 1000 - int64(offset)},
		{ClockMS: start + 2000 - int64(offset), WallOffset: offset},
		{ClockMS: start + 3000 - int64(offset), WallOffset: offset},
	}
	for i, entryTime := range times {
		index := uint64(i + 1)
		auditLog.RecordAppliedEntry(index, entryTime, []fsm.Event{{Kind: fsm.EventLogin, User: "ada", Number: index}})
	}
	closeLog(t, auditLog)
	for _, c := range []struct {
		query session.HistoryQuery
		want  []uint64
	}{
		{session.HistoryQuery{}, []uint64{4, 3, 2, 1}},
		{session.HistoryQuery{Since: time.UnixMilli(start), Until: time.UnixMilli(start + 2500)}, []uint64{3, 1}},
	} {
		var got []uint64
		for q := c.query; ; {
			q.Limit = 1
			page, err := audit.ReadHistory(t.Context(), filepath.Join(dir, "audit.log"), q, offset)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range page.Events {
				got = append(got, e.Number)
			}
			if q.Before = page.Next; q.Before == "" {
				break
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%+v: logins %v, want %v", c.query, got, c.want)
		}
	}
}

// For any page size, and with rotated and compressed files, a history has the events that a Reader finds, newest first.
func TestHistory_MatchesReaderInReverse(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	auditLog := open(t, testConfig(dir))
	index := uint64(0)
	entry := func(events ...fsm.Event) {
		index++
		auditLog.RecordAppliedEntry(index, at(start+int64(index/3)*1000), events) // several entries have the same time
	}
	rename := func(name string) {
		t.Helper()
		if err := auditLog.Flush(index); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(dir, "audit.log"), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		if err := auditLog.Reopen(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	phone, root := session.ID{1}, fsm.Actor{User: "root"}
	for round := range 3 {
		for n := range 40 {
			user := []string{"ada", "bob", `<zoë"&>`}[n%3]
			entry(
				fsm.Event{Kind: fsm.EventLogin, User: user, Session: session.ID{byte(n + 1)}, Method: "password"},
				fsm.Event{Kind: fsm.EventLoginFailed, User: user, Reason: "wrong_password"},
			)
		}
		entry(fsm.Event{Kind: fsm.EventUserChanged, User: "ada", PasswordChanged: true, Actor: root})
		if round < 2 {
			rename(fmt.Sprintf("audit.log.%d", 2-round))
		}
		entry(fsm.Event{Kind: fsm.EventSessionEnded, User: "ada", Session: phone, Cause: fsm.CauseUser})
	}
	compress(t, filepath.Join(dir, "audit.log.2"))
	closeLog(t, auditLog)
	for name, q := range map[string]session.HistoryQuery{
		"user": {User: "ada"}, "quotes": {User: `<zoë"&>`}, "session": {Session: phone}, "unknown": {User: "eve"},
		"both": {User: "ada", Session: phone}, "all": {},
		"kind": {Kind: "login"}, "user and kind": {User: "bob", Kind: "login_failed"},
		"since": {Since: time.UnixMilli(start + 20_000)}, "until": {Until: time.UnixMilli(start + 20_000)},
		"range": {Kind: "login", Since: time.UnixMilli(start + 5_000), Until: time.UnixMilli(start + 35_000)},
	} {
		query := audit.Query{User: q.User, Event: string(q.Kind), From: q.Since, Until: q.Until}
		if !q.Session.IsZero() {
			query.Session = q.Session.String()
		}
		var want []string
		for _, l := range queryAll(t, dir, query).Lines {
			want = append(want, l.Description())
		}
		slices.Reverse(want)
		if (len(want) == 0) != (name == "unknown") {
			t.Fatalf("%s: the audit log has %d lines", name, len(want))
		}
		for _, limit := range []int{1, 2, 7, 1000} {
			q.Limit = limit
			got, want := historyDescriptions(t, dir, q), slices.Clone(want)
			if limit < 1000 || !q.Session.IsZero() { // the causing user change may be on another page or in another file
				for _, all := range [][]string{got, want} {
					for i, words := range all {
						all[i] = words[:min(len(words), len("logged out, because the user"))]
					}
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%s, %d a page: got %d events\n%q\nwant %d\n%q", name, limit, len(got), got, len(want), want)
			}
		}
	}
}

// A call stops after its time budget and returns a cursor, from which the next call continues.
func TestHistory_PagesThroughLongLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeLog(t, filepath.Join(dir, "audit.log"), testutil.Count(8, 60)<<20)
	for _, user := range []string{"first", "last"} {
		if got := historyDescriptions(t, dir, session.HistoryQuery{User: user, Limit: 10}); len(got) != 1 {
			t.Errorf("%s: %q", user, got)
		}
	}
	ended, end := context.WithCancel(t.Context())
	end()
	_, err := audit.ReadHistory(ended, filepath.Join(dir, "audit.log"), session.HistoryQuery{User: "x", Limit: 1}, 0)
	if err == nil {
		t.Error("it went on after the end of its context")
	}
}

// slowContext delays each check for cancellation, which a history query makes once per block.
type slowContext struct {
	context.Context
	delay time.Duration
}

func (c slowContext) Err() error {
	time.Sleep(c.delay)
	return c.Context.Err()
}

// The time budget runs out in the second and last block, whose first line matches.
func TestHistory_DoesNotRepeatLineAtTimeBudget(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "audit.log")
	writeLog(t, file, 3<<19)
	synctest.Test(t, func(t *testing.T) {
		ctx, q, events := slowContext{t.Context(), 200 * time.Millisecond}, session.HistoryQuery{User: "first", Limit: 9}, 0
		for more := true; more; more = q.Before != "" {
			page, err := audit.ReadHistory(ctx, file, q, 0)
			if err != nil {
				t.Fatal(err)
			}
			events, q.Before = events+len(page.Events), page.Next
		}
		if events != 1 {
			t.Errorf("got %d events, want 1", events)
		}
	})
}

// writeLog writes an audit log that starts with one event of "first" and ends with one of "last".
func writeLog(t testing.TB, path string, size int) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	out := bufio.NewWriterSize(f, 1<<20)
	line := func(n int, user string) int {
		at := time.UnixMilli(start + int64(n)).UTC().Format("2006-01-02T15:04:05.000Z")
		written, err := fmt.Fprintf(out, `{"time":"%s","event":"login","index":%d,"position":0,"user":"%s",`+
			`"session_id":"%032x","number":1,"policy":"default","client_ip":"192.0.2.7","method":"password"}`+"\n",
			at, n+1, user, n)
		if err != nil {
			t.Fatal(err)
		}
		return written
	}
	written := line(0, "first")
	n := 1
	for ; written < size; n++ {
		written += line(n, fmt.Sprintf("user-%07d", n%100_000))
	}
	line(n, "last")
	if err := out.Flush(); err != nil {
		t.Fatal(err)
	}
}

// An old file that logrotate is compressing, or that only root can read, does not hide newer events.
func TestHistory_UnreadableOldFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "audit.log")
	writeLog(t, path, 0)
	for name, text := range map[string]string{
		"audit.log.2.gz": "", "audit.log.3.gz": "not packed", "audit.log.4.xz": "x",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h, err := audit.ReadHistory(t.Context(), path, session.HistoryQuery{User: "last", Limit: 10}, 0)
	if err != nil || len(h.Events) != 1 || h.Next != "" || h.ReadBackTo.IsZero() {
		t.Errorf("got %+v, %v; want one event, and how far back the audit log was read", h, err)
	}
}

func TestHistory_RejectsInvalidCursors(t *testing.T) {
	t.Parallel()
	for _, cursor := range []string{"x", "AAAAAAAAAAE", "MjAyNiAxIHg"} {
		_, err := audit.ReadHistory(t.Context(), filepath.Join(t.TempDir(), "audit.log"),
			session.HistoryQuery{Before: cursor}, 0)
		if session.CodeOf(err) != session.CodeInvalid {
			t.Errorf("%q: %v", cursor, err)
		}
	}
}

// BenchmarkHistory1GiB searches a 1 GiB audit log for a user's newest event, and for a user without events.
func BenchmarkHistory1GiB(b *testing.B) {
	dir := b.TempDir()
	path := filepath.Join(dir, "audit.log")
	writeLog(b, path, 1<<30)
	for _, user := range []string{"last", "user-0012345", "unknown"} {
		b.Run(user, func(b *testing.B) {
			calls := 0
			for range b.N {
				for q := (session.HistoryQuery{User: user, Limit: 1}); ; {
					h, err := audit.ReadHistory(b.Context(), path, q, 0)
					if err != nil {
						b.Fatal(err)
					}
					calls++
					q.Before = h.Next
					if len(h.Events) > 0 || h.Next == "" {
						break
					}
				}
			}
			b.ReportMetric(float64(calls)/float64(b.N), "calls/op")
		})
	}
}
