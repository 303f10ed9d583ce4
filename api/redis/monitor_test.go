package redis_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

func (h *fixture) monitor() *wire {
	h.t.Helper()
	w := h.open()
	w.play("+OK", "MONITOR")
	return w
}

var monitorLine = regexp.MustCompile(`^\+\d{10}\.\d{6} \[(\d+) 127\.0\.0\.1:\d+\] (.*)$`)

// expectMonitored compares the next lines, in the form "DATABASE WORDS".
func (w *wire) expectMonitored(lines ...string) {
	w.t.Helper()
	for _, want := range lines {
		got := w.receive()
		if m := monitorLine.FindStringSubmatch(got); m == nil || !matches(m[1]+" "+m[2], want) {
			w.t.Fatalf("got %.200s, want %.200s", got, want)
		}
	}
}

func TestMonitor_ShowsCommandsInTheFormatOfRedis(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	m := h.monitor()
	w.do("set", "sess:a", "\"\\\r\n\x00é")
	w.play("+OK", "MULTI", "INCR dropped", "DISCARD")
	w.play("[+OK :1]", "MULTI", "SELECT 3", "INCR n", "EXEC")
	w.play("null array", "GET", "BLPOP queue 0.001")
	w.do("SET", "large", strings.Repeat("x", 5000))
	w.line("DEL" + strings.Repeat(" k", 100))
	m.expectMonitored(`0 "set" "sess:a" "\"\\\r\n\x00\xc3\xa9"`, `0 "MULTI"`, `0 "DISCARD"`,
		`0 "MULTI"`, `0 "SELECT" "3"`, `3 "INCR" "n"`, `3 "EXEC"`, `3 "BLPOP" "queue" "0.001"`,
		`…x... (904 more bytes)"…`, `…"k" "... (38 more arguments)"…`)
	m.play("-ERR Replica can't interact with the keyspace", "GET sess:a")
	m.play("+RESET", "RESET")
}

func TestMonitor_ShowsOnlyWhatItsKeyCanRead(t *testing.T) {
	t.Parallel()
	h := start(t)
	blog := h.otherApplication()
	first, second, other := h.open(), h.open(), blog.open()
	m := h.monitor()
	other.play("+OK", "SET private 1")
	first.play("-ERR unknown command…", blog.secret.Reveal())
	first.play("+OK", "AUTH blog "+blog.secret.Reveal(), "SET private 2")
	second.play("[…", "HELLO 2 AUTH shop "+h.secret.Reveal())
	m.expectMonitored(`0 "AUTH" "(redacted)" "(redacted)"`, `0 "HELLO"`+strings.Repeat(` "(redacted)"`, 4))

	if _, err := h.node.RevokeUserSessions(
		t.Context(), operator, "shop", session.UserSessionFilter{Permanent: true},
	); err != nil {
		t.Fatal(err)
	}
	issued, err := h.node.IssueApplicationKey(t.Context(), operator, "shop")
	if err != nil {
		t.Fatal(err)
	}
	h.secret = issued.Key
	h.open().play("+OK", "SET after-revocation 1")
	m.expect(closed)
}

func TestMonitor_IsBounded(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	for range 4 {
		h.monitor()
	}
	h.open().play("-ERR the application already has 4 MONITOR connections at this node", "MONITOR")
	h.otherApplication().monitor()
	large := append([]string{"EXISTS"}, slices.Repeat([]string{strings.Repeat("\x00", 4000)}, 60)...)
	testutil.Eventually(t, "the disconnection of the monitors that do not read", func() bool {
		if got := w.do(large...); got != ":0" {
			t.Fatalf("got %.100s", got)
		}
		return strings.Contains(w.line("INFO clients"), "connected_clients:2\r")
	})
	h.monitor()
}
