package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// An application's key names pass through every path that is logged, counted or rejected. Only the application's own
// key reveals them.
func TestKeyNames_StayOutOfAllOtherOutput(t *testing.T) {
	t.Parallel()
	const marker = "Zk3v9QpX7s"
	c := (&cluster{t: t, dir: shortDir(t), redis: true, changes: func(i int, settings fields) {
		withAudit(i, settings)
		settings["log"] = fields{"requests": true, "level": "debug"}
	}}).bootstrap(1)
	node, admin := c.nodes[0], c.admin()
	adminKey, err := session.ParseKey(admin)
	if err != nil {
		t.Fatal(err)
	}
	stream := c.client(0, adminKey).Subscribe(session.SubscribeOptions{})
	defer stream.Close()
	outputs := map[string]string{"events": readEventsUntil(t, stream, session.EventReady)}
	library := goredis.NewClient(c.addApplication("shop", "--max-memory", "64KiB"))
	defer library.Close()

	id := func(n int) string { return fmt.Sprintf("%s%022d", marker, n) }
	name := func(n int) string { return "sess:" + id(n) }
	const ann = `{"cookie":{"path":"/"},"passport":{"user":"ann"}}`
	for _, args := range [][]any{
		{"SET", name(1), ann}, {"SET", name(2), ann}, {"RENAME", name(2), name(3)}, {name(1)},
		{"CLIENT", name(1)}, {"DUMP", name(1)}, {"INCR", name(1)}, {"SET", name(4), strings.Repeat("x", 1<<20)},
		{"EVAL", "return redis.call(KEYS[1])", 1, name(1)}, {"EVAL", "error(KEYS[1])", 1, name(1)}, {"AUTH", name(1)},
		{"SET", name(5), strings.Repeat("x", 30<<10)}, {"DEL", name(1)}, {"SET", name(1), ann},
	} {
		library.Do(t.Context(), args...) // many are meant to fail
	}
	crawler := library.Pipeline()
	for n := range 200 { // beyond the quota
		crawler.Set(t.Context(), name(100+n), `{"cookie":{}}`, 0)
	}
	if _, err := crawler.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := library.Keys(t.Context(), "sess:*0003").Val(); len(got) != 1 || got[0] != name(3) {
		t.Errorf("KEYS: got %q, want %s", got, name(3))
	}
	outputs["events"] += readEventsUntil(t, stream, session.EventWriteSuppressed)

	run := func(line, stdin, want string) {
		testutil.Eventually(t, want+" from "+line, func() bool { // incidents are replicated with a delay
			out := command{args: words(line + " --socket " + node.dir + "/operator.sock"), stdin: stdin}.run(t)
			outputs[line] += out.stdout + out.stderr
			return strings.Contains(out.stdout+out.stderr, want)
		})
	}
	run("session find shop", "connect.sid=s%3A"+id(3)+".c2lnbmF0dXJl\n", "cookie.path, passport.user")
	run("session find shop", id(1), "saved the session again after its logout")
	run("session find shop -o json", id(100), `"anonymous_session_evicted"`)
	run("session find shop "+id(1), "", "standard input")
	run("app show shop", "", "DUMP")
	run("user history shop/ann", "", "saved the session again")
	run("session revoke --of-user shop/ann", "", "revoked")
	run("session find shop", id(3), "shop/ann is banned from this key until")
	for _, path := range []string{
		"/metrics", "/v1/sessions?application=shop", "/v1/applications", "/v1/activity", "/v1/users/shop%2Fann/history",
	} {
		outputs[path] = string(c.must(0, http.StatusOK, request{method: http.MethodGet, path: path, key: admin}).text)
	}
	node.terminate()
	outputs["the server log"], outputs["the audit log"] = node.log(), string(node.auditText())
	for where, text := range outputs {
		if text == "" || strings.Contains(strings.ToLower(text), strings.ToLower(marker)) {
			t.Errorf("%s is empty, or has the name of a key:\n%.2000s", where, text)
		}
	}
}

// readEventsUntil returns the events of a stream as JSON, up to the first batch with an event of a kind.
func readEventsUntil(t *testing.T, stream session.EventStream, kind session.EventKind) (text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	for !strings.Contains(text, `"event":"`+string(kind)+`"`) {
		batch, err := stream.Next(ctx)
		if err != nil {
			t.Fatalf("no event %s: %v", kind, err)
		}
		encoded, _ := json.Marshal(batch.Events)
		text += string(encoded)
	}
	return text
}
