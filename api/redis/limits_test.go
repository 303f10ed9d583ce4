package redis_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// An unauthenticated client learns nothing and can use little memory.
func TestUnauthenticated_IsLimited(t *testing.T) {
	t.Parallel()
	h := start(t)
	const rejected = "-NOAUTH Authentication required."
	w := h.dial()
	for _, line := range []string{"PING", "GET k", "NOPE", "SELECT 1", "CLIENT SETNAME x", "MULTI", "EXEC"} {
		if got := w.line(line); got != rejected {
			t.Errorf("%s: got %s", line, got)
		}
	}
	if got := w.line("HELLO 3"); !strings.HasPrefix(got, "-NOAUTH HELLO must be called") {
		t.Errorf("HELLO 3: got %s", got)
	}
	const wrong = "-WRONGPASS invalid username-password pair or user is disabled."
	other := "hs_" + strings.Repeat("A", len(h.secret.Reveal())-3)
	for _, args := range [][]string{
		{"AUTH", other}, {"AUTH", "shop", "x"}, {"HELLO", "3", "AUTH", "other", h.secret.Reveal()},
	} {
		if got := w.do(args...); got != wrong {
			t.Errorf("%.2q: got %s", args, got)
		}
	}
	if got := w.line("PING"); !strings.HasPrefix(got, "(") {
		t.Errorf("after three wrong keys: got %s, want a closed connection", got)
	}
	if n := h.opens.Load(); n != 1 {
		t.Errorf("%d calls of the service, want 1: a malformed key needs none", n)
	}
	for name, text := range map[string]string{
		"a long command":       "*2\r\n$4\r\nAUTH\r\n$5000\r\n",
		"many arguments":       "*17\r\n",
		"a line without end":   strings.Repeat("x", 4096),
		"a number without end": "*1\r\n$" + strings.Repeat("1", 100),
		"no length":            "*x\r\n",
		"a negative length":    "*1\r\n$-5\r\n",
		"no bulk":              "*1\r\n:5\r\n",
		"a form":               "POST / HTTP/1.1\r\n",
	} {
		w := h.dial()
		w.send(text)
		if got := w.receive(); !strings.HasPrefix(got, "-ERR Protocol error: ") {
			t.Errorf("%s: got %s", name, got)
		}
		if got := w.receive(); !strings.HasPrefix(got, "(") {
			t.Errorf("%s: got %s, want a closed connection", name, got)
		}
	}
}

func TestAuth_AcceptsAllForms(t *testing.T) {
	t.Parallel()
	h := start(t)
	key := h.secret.Reveal()
	for _, args := range [][]string{{"AUTH", key}, {"auth", "shop", key}, {"AUTH", "default", key},
		{"HELLO", "3", "AUTH", "shop", key, "SETNAME", "n"}, {"HELLO", "2", "AUTH", "default", key}} {
		w := h.dial()
		if got := w.do(args...); strings.HasPrefix(got, "-") {
			t.Errorf("%.2q: got %s", args, got)
		}
		if got := w.line("PING"); got != "+PONG" {
			t.Errorf("%.2q: PING: got %s", args, got)
		}
		h.opens.Store(0)
		w.do(args...) // as phpredis does before every command
		if h.opens.Load() != 0 {
			t.Errorf("%.2q: the same key again called the service", args)
		}
	}
}

// Names are compared without their surrounding space, but a connection would keep it.
func TestAuth_RejectsLongUserName(t *testing.T) {
	t.Parallel()
	h := start(t)
	key, padded := h.secret.Reveal(), "shop"+strings.Repeat(" ", 1000)
	for _, args := range [][]string{{"AUTH", padded, key}, {"HELLO", "3", "AUTH", padded, key}} {
		c := h.dial()
		for range resp.MaxLoginAttempts {
			if got := c.do(args...); !strings.HasPrefix(got, "-WRONGPASS") {
				t.Errorf("%s: got %s, want WRONGPASS", args[0], got)
			}
		}
		c.send("PING\r\n")
		c.expect(closed)
	}
}

// A connection without AUTH times out; an authenticated one does not.
func TestLoginTimeout_ClosesConnection(t *testing.T) {
	t.Parallel()
	h := start(t, func(c *redis.Config) { c.LoginTimeout = 50 * time.Millisecond })
	known := h.dial()
	for known.do("AUTH", h.secret.Reveal()) != "+OK" { // on a busy machine, this can time out too
		known = h.dial()
	}
	unauthenticated := h.dial()
	if got := unauthenticated.receive(); !strings.HasPrefix(got, "(") {
		t.Errorf("unauthenticated client: got %s, want a closed connection", got)
	}
	if got := known.line("PING"); got != "+PONG" {
		t.Errorf("got %s", got)
	}
}

// A client that stops in the middle of a command does not keep its memory.
func TestReadTimeout_ClosesConnection(t *testing.T) {
	t.Parallel()
	h := start(t, func(c *redis.Config) { c.ReadTimeout = 50 * time.Millisecond })
	w := h.open()
	w.send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000\r\nx")
	if got := w.receive(); !strings.HasPrefix(got, "(") {
		t.Errorf("got %s, want a closed connection", got)
	}
}

func TestIdleTimeout_SparesSubscribersAndBlockedClients(t *testing.T) {
	t.Parallel()
	h := start(t)
	strict := h.peer(func(c *redis.Config) { c.IdleTimeout = 50 * time.Millisecond })
	connect := func(line string) *wire {
		w := strict.dial()
		w.send(encode("AUTH", h.secret.Reveal()) + line + "\r\n")
		w.expect("+OK")
		return w
	}
	subscriber, waiter := connect("SUBSCRIBE news"), connect("BLPOP q 0")
	subscriber.expect(`["subscribe" "news" :1]`)
	connect("PING").expect("+PONG", closed)
	h.open().play(":1", "RPUSH q job", "PUBLISH news x")
	subscriber.expect(`["message" "news" "x"]`)
	waiter.expect(`["q" "job"]`)
}

func TestHealthChecks_NeedNoQuorum(t *testing.T) {
	t.Parallel()
	h := start(t)
	stalled, w := h.open(), h.open()
	entered, release := h.hold()
	stalled.send("GET k\r\n")
	<-entered
	w.play("+PONG", "PING")
	w.play("…loading:0…", "INFO")
	close(release)
	stalled.expect("null")
}

func TestExec_AbortsAfterAFailedWatch(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	h.fail(contract.ErrNoQuorum())
	w.play("-LOADING …", "WATCH k")
	h.fail(nil)
	w.play("-EXECABORT …", "MULTI", "INCR k", "EXEC")
	w.play("[:1]", "MULTI", "INCR k", "EXEC")
}

func TestServiceErrors_HaveCodes(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	other := h.open()
	w.line("SET k v")
	for _, test := range []struct {
		err  error
		want string
	}{
		{contract.ErrNoQuorum(), "-LOADING "},
		{&session.Error{Code: session.CodeUnavailable, Err: contract.ErrNoSpace}, "-OOM "},
		{&session.Error{Code: session.CodeOverloaded}, "-LOADING "},
		{contract.ErrOutcomeUnknown(), "-OUTCOMEUNKNOWN "},
		{session.TooLarge("application_value", "at most 5"), "-TOOLARGE application_value: at most 5"},
		{errors.New("secret cause"), "-ERR internal error"},
	} {
		w := h.open() // SUBSCRIBE may close it
		h.fail(test.err)
		for _, line := range []string{"GET k", "SET k w", "WATCH k", "BLPOP q 0", "CONFIG GET *", "SUBSCRIBE c"} {
			if got := w.line(line); !strings.HasPrefix(got, test.want) {
				t.Errorf("%s: %s: got %s, want %s", test.err, line, got, test.want)
			}
		}
	}
	w.play(`["databases" "16"]`, "CONFIG GET datab*") // needs no replicated setting
	h.fail(contract.ErrStopping())                    // another node may succeed
	if got := other.pipeline("PING", "GET k", "PING"); got[0] != "+PONG" || got[1] != closed {
		t.Errorf("stopping: got %q", got)
	}
	h.fail(session.ErrUnauthenticated()) // the key was revoked
	if got := w.line("GET k"); got != "-NOAUTH Authentication required." {
		t.Errorf("revoked: got %s", got)
	}
	h.fail(nil)
	if got := w.line("GET k"); got != "-NOAUTH Authentication required." {
		t.Errorf("after that: got %s", got)
	}
}

func TestLogAndIncidents_HaveNoSecrets(t *testing.T) {
	t.Parallel()
	h := start(t)
	const name = "sess:Zm9vYmFyYmF6cXV4"
	w := h.open()
	w.do(h.secret.Reveal(), name)
	w.do(name, h.secret.Reveal())
	for range 2 {
		w.do("CLIENT", name)
		w.do("CONFIG", "SET", name, name)
		w.do("JSON." + name)
		w.do("XACK", name, "v")
		w.do("EVAL", "return '"+name+"'", "0")
	}
	h.fail(errors.New("it is so"))
	w.do("GET", name)
	h.dial().do("AUTH", "shop", "wrong-"+name)
	h.awaitIncident(session.IncidentUnsupported, "XACK")
	log := h.log.String() + fmt.Sprint(h.incidents())
	for _, secret := range []string{h.secret.Reveal(), name, name[5:]} {
		if strings.Contains(strings.ToLower(log), strings.ToLower(secret)) {
			t.Errorf("the log holds %.8s…:\n%s", secret, log)
		}
	}
	for _, want := range []string{"command=XACK", "command=JSON.*", "key that is not valid"} {
		if strings.Count(log, want) != 1 {
			t.Errorf("the log has %q %d times, want once:\n%s", want, strings.Count(log, want), log)
		}
	}
}

// Commands that have arrived get their replies before the connection closes.
func TestShutdown_FinishesCommands(t *testing.T) {
	t.Parallel()
	h := start(t)
	idle, busy, blocked := h.open(), h.open(), h.block("BLPOP q 0")
	entered, release := h.hold()
	busy.send(encode("SET", "k", "v") + encode("GET", "k"))
	<-entered
	stopped := make(chan error, 1)
	go func() { stopped <- h.server.Shutdown(context.Background()) }()
	if got := idle.receive(); got != closed {
		t.Errorf("idle: got %s", got)
	}
	close(release)
	blocked.expect(closed)
	if got := busy.receive() + busy.receive() + busy.receive(); got != `+OK"v"(closed)` {
		t.Errorf("busy: got %s", got)
	}
	busy.Close()
	idle.Close()
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}

func TestShutdown_Aborts(t *testing.T) {
	t.Parallel()
	h := start(t)
	w := h.open()
	entered, _ := h.hold()
	w.send(encode("SET", "k", "v"))
	<-entered
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.server.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	if _, err := io.ReadAll(w); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection is still open")
	}
}
