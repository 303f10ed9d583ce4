//go:build integration

package e2e_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dustin/go-humanize"
	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

// importFixture is an application that is being migrated from Redis to Hydrastore.
type importFixture struct {
	t        *testing.T
	dir      string
	socket   string
	old, new *goredis.Client
}

const oldPassword = "Harbour/3@violet"

// startImportFixture starts a Redis and a node with an application, and writes both URLs to files.
func startImportFixture(t *testing.T) *importFixture {
	t.Helper()
	testutil.RequireProgram(t, "redis-server")
	old, err := redistest.Start(t.Context(), t.TempDir(), redistest.Options{Lines: []string{"requirepass " + oldPassword}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(old.Stop)
	c := (&cluster{t: t, dir: shortDir(t), redis: true}).bootstrap(1)
	r := &importFixture{t: t, dir: t.TempDir(), socket: c.nodes[0].dir + "/operator.sock"}
	r.old = r.connect("old.url", "redis://:Harbour%2F3%40violet@"+old.Address())
	r.new = r.connect("new.url", strings.TrimSpace(r.operate("app", "add", "shop")))
	return r
}

func (r *importFixture) operate(args ...string) string {
	r.t.Helper()
	done := command{args: append(args, "--socket", r.socket)}.run(r.t)
	if done.code != 0 {
		r.t.Fatalf("%s: exit code %d\n%s", args, done.code, done.stderr)
	}
	return done.stdout
}

func (r *importFixture) connect(file, address string) *goredis.Client {
	r.t.Helper()
	if err := os.WriteFile(filepath.Join(r.dir, file), []byte(address+"\n"), 0o600); err != nil {
		r.t.Fatal(err)
	}
	options, err := goredis.ParseURL(address)
	if err != nil {
		r.t.Fatal(err)
	}
	client := goredis.NewClient(options)
	r.t.Cleanup(func() { client.Close() })
	return client
}

// runImport runs the import and checks the prefix of each summary line.
func (r *importFixture) runImport(want ...string) {
	r.t.Helper()
	r.runImportWith(nil, want...)
}

func (r *importFixture) runImportWith(options []string, want ...string) {
	r.t.Helper()
	args := append([]string{"import", "--from-file", "old.url", "--to-file", "new.url"}, options...)
	done := command{args: args, dir: r.dir}.run(r.t)
	if done.code != 0 {
		r.t.Fatalf("the import ends with %d\n%s", done.code, done.stderr)
	}
	var got []string
	for line := range strings.Lines(done.stdout) {
		got = append(got, strings.Join(strings.Fields(line), " "))
	}
	if len(got) != len(want) {
		r.t.Errorf("got %q, want %q", got, want)
	}
	for i := range min(len(got), len(want)) {
		if !strings.HasPrefix(got[i], want[i]) {
			r.t.Errorf("line %d is %q, want %q", i+1, got[i], want[i])
		}
	}
}

func (r *importFixture) do(c *goredis.Client, line ...any) {
	r.t.Helper()
	if err := c.Do(r.t.Context(), line...).Err(); err != nil {
		r.t.Fatalf("%s: %v", line, err)
	}
}

// wantValue checks that Hydrastore has the session with the same expiry as Redis; value "" = absent.
func (r *importFixture) wantValue(name, value string) {
	r.t.Helper()
	got, err := r.new.Get(r.t.Context(), name).Result()
	if (value == "" && err != goredis.Nil) || got != value {
		r.t.Errorf("%s has %q, %v; want %q", name, got, err, value)
	}
}

func (r *importFixture) wantTTL(name string, want time.Duration) {
	r.t.Helper()
	const slack = time.Minute // a slow machine
	if got := r.new.TTL(r.t.Context(), name).Val(); got > want || got < want-slack {
		r.t.Errorf("%s has the TTL %v, want %v", name, got, want)
	}
}

// TestImport imports sessions while they are in use in Redis, and again after some are in use in Hydrastore.
func TestImport(t *testing.T) {
	t.Parallel()
	r := startImportFixture(t)
	for _, name := range []string{"stays", "changes", "is-used", "logs-out", "changes-here", "logs-out-here"} {
		r.do(r.old, "SET", sessionPrefix+name, annsSession("one"), "EX", 3600)
	}
	r.do(r.old, "HSET", sessionPrefix+"hash", "n", 1, "cart", "x", "user_id", 42)
	r.do(r.old, "EXPIRE", sessionPrefix+"hash", 3600)
	r.do(r.old, "SET", sessionPrefix+"endless", annsSession("one"))
	r.do(r.old, "SET", sessionPrefix+"stays_LOCK", "token", "PX", 30_000_000)
	r.do(r.old, "XGROUP", "CREATE", "events", "workers", "$", "MKSTREAM")
	r.runImport("8 imported", "1 skipped: locks", "1 skipped: unsupported types")
	r.wantValue(sessionPrefix+"stays", annsSession("one"))
	r.wantTTL(sessionPrefix+"stays", time.Hour)
	r.wantTTL(sessionPrefix+"hash", time.Hour)

	// activity before the application switches to its new URL
	r.do(r.old, "SET", sessionPrefix+"changes", annsSession("two"), "EX", 7200)
	r.do(r.old, "EXPIRE", sessionPrefix+"is-used", 7200)
	r.do(r.old, "DEL", sessionPrefix+"logs-out")
	r.do(r.old, "HSET", sessionPrefix+"hash", "n", 2)
	r.do(r.old, "HDEL", sessionPrefix+"hash", "cart")
	r.do(r.old, "SET", sessionPrefix+"comes", annsSession("one"), "EX", 3600)
	// activity after the switch; these two were also used in Redis
	for _, name := range []string{sessionPrefix + "changes-here", sessionPrefix + "logs-out-here"} {
		r.do(r.old, "SET", name, annsSession("old"), "EX", 7200)
	}
	r.do(r.new, "SET", sessionPrefix+"changes-here", annsSession("new"), "EX", 3600)
	r.do(r.new, "DEL", sessionPrefix+"logs-out-here")
	r.wantValue(sessionPrefix+"logs-out-here", "") // so the application could save a new one under this key

	others := []string{"1 skipped: locks", "1 skipped: unsupported types"}
	r.runImport(append([]string{"1 imported", "3 updated", "2 unchanged",
		"1 deleted", "1 kept: changed in Hydrastore", "1 skipped: ended in Hydrastore"}, others...)...)
	r.wantValue(sessionPrefix+"changes", annsSession("two"))
	r.wantTTL(sessionPrefix+"changes", 2*time.Hour)
	r.wantTTL(sessionPrefix+"is-used", 2*time.Hour)
	r.wantValue(sessionPrefix+"logs-out", "")
	r.wantValue(sessionPrefix+"comes", annsSession("one"))
	r.wantValue(sessionPrefix+"changes-here", annsSession("new"))
	r.wantValue(sessionPrefix+"logs-out-here", "")
	want := map[string]string{"n": "2", "user_id": "42"}
	if got := r.new.HGetAll(t.Context(), sessionPrefix+"hash").Val(); !maps.Equal(got, want) {
		t.Errorf("the hash is %v, want %v", got, want)
	}
	r.runImport(append(
		[]string{"0 imported", "6 unchanged", "1 kept", "1 skipped: ended"}, others...,
	)...)

	// Without its checkpoint, the import relies on the cluster's tombstones.
	r.runImportWith([]string{
		"--checkpoint-file", "others", "--prefix", sessionPrefix + "logs," + sessionPrefix + "changes",
	},
		"0 imported", "1 unchanged",
		"1 kept", "1 skipped: ended", "1 skipped: locks", "6 skipped: not selected")
	r.wantValue(sessionPrefix+"logs-out-here", "")
	r.wantValue(sessionPrefix+"changes-here", annsSession("new"))
}

func TestImport_CopiesAllTypes(t *testing.T) {
	t.Parallel()
	r := startImportFixture(t)
	compare := func() {
		t.Helper()
		for _, read := range [][]any{
			{"GET", "n"}, {"LRANGE", "queue", 0, -1}, {"SMISMEMBER", "tags", "a", "b"}, {"HGETALL", "h"}, {"TTL", "n"},
			{"ZRANGE", "z", 0, -1, "WITHSCORES"}, {"ZCARD", "large"},
			{"XRANGE", "events", "-", "+"}, {"XREVRANGE", "long", "+", "-", "COUNT", 2}, {"XLEN", "long"}, {"TYPE", "empty"},
		} {
			if got, want := r.new.Do(t.Context(), read...), r.old.Do(t.Context(), read...); got.String() != want.String() {
				t.Errorf("got %v, want %v", got, want)
			}
		}
	}
	for _, write := range [][]any{
		{"INCR", "n"}, {"RPUSH", "queue", "b", "a", "b"}, {"SADD", "tags", "b", "a"}, {"HSET", "h", "f", ""},
		{"ZADD", "z", 0.1, "a", "-inf", "b"}, {"EXPIRE", "z", 3600},
		{"EVAL", "for i = 1, 100000 do redis.call('zadd', 'large', i, i) end return 1", 0},
		{"XADD", "events", 1, "b", "1", "a", "", "b", "2"}, {"XADD", "events", 5, "a", "b"}, {"XDEL", "events", 5},
		{"XADD", "empty", "MAXLEN", 0, 7, "a", "b"},
		{"EVAL", "for i = 1, 5000 do redis.call('xadd', 'long', i, 'n', i) end return 1", 0},
	} {
		r.do(r.old, write...)
	}
	r.runImport("9 imported")
	compare()
	for _, name := range []string{"events", "empty"} {
		got, want := r.new.XInfoStream(t.Context(), name).Val(), r.old.XInfoStream(t.Context(), name).Val()
		if got == nil || got.LastGeneratedID != want.LastGeneratedID || got.MaxDeletedEntryID != want.MaxDeletedEntryID {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
	r.wantTTL("z", time.Hour)
	r.do(r.old, "LPOP", "queue")
	r.do(r.old, "SREM", "tags", "a")
	r.do(r.old, "ZINCRBY", "z", 1, "a")
	r.do(r.old, "XADD", "events", "*", "c", "d")
	r.runImport("0 imported", "4 updated", "5 unchanged")
	compare()
	r.do(r.new, "LPOP", "queue", 2) // its jobs must not run again
	r.do(r.old, "RPUSH", "queue", "c")
	r.runImport("0 imported", "8 unchanged", "1 skipped: ended")
}

// This test runs the whole migration: check, import, and revoke a user.
func TestAppCheck_ReportsWithoutSecrets(t *testing.T) {
	t.Parallel()
	r := startImportFixture(t)
	empty := command{args: []string{"session", "revoke", "--of-user", "shop/ann", "--socket", r.socket}}.run(t)
	if !strings.Contains(empty.stderr, "shop: No user is recognised") {
		t.Errorf("a revocation without recognised users prints %q", empty.stderr)
	}
	for i := range 100 {
		user := `"_user_id":"violet","_fresh":true,`
		if i%4 == 0 {
			user = ""
		}
		value := `{` + user + `"_permanent":true,"cart":"` + strings.Repeat("x", 20*i) + `"}`
		r.do(r.old, "SET", fmt.Sprintf("session:violet%037d", i), value, "EX", 3600)
	}
	r.do(r.old, "RPUSH", "violet", strings.Repeat("x", 30<<10))
	r.do(r.old, "XGROUP", "CREATE", "events", "workers", "$", "MKSTREAM")
	r.do(r.old, "COPY", "violet", "violet", "DB", 2)
	r.do(r.old, "ACL", "SETUSER", "reader", "on", ">violet", "~*", "+@read", "+@connection", "+info")
	r.connect("reader.url", "redis://reader:violet@"+r.old.Options().Addr)
	out := command{args: []string{"app", "check", "--from-file", "reader.url"}, dir: r.dir}.run(t)
	for _, want := range []string{
		"100, 75% with a user", "30 KiB (plain list)", "XGROUP CREATE (1 call)", "1 of an unsupported type",
		"/2 also has keys", "remember-me", "hydrastore app add NAME --framework flask\n",
	} {
		if !strings.Contains(out.stdout, want) || strings.Contains(out.stdout+out.stderr, "violet") {
			t.Fatalf("want %q and no secret in:\n%s%s", want, out.stdout, out.stderr)
		}
	}
	if strings.Count(out.stdout, "(session string) among the keys session:*\n") != 1 {
		t.Errorf("want one line for the largest session:\n%s", out.stdout)
	}
	r.runImport("101 imported", "1 skipped: unsupported")
	var shown struct{ Usage map[string]any }
	json.Unmarshal([]byte(r.operate("app", "show", "shop", "-o", "json")), &shown)
	_, estimate, _ := strings.Cut(strings.Split(out.stdout, " of quota")[0], "about ")
	bytes, _ := humanize.ParseBytes(estimate)
	if ratio := float64(bytes) / shown.Usage["memory_bytes"].(float64); ratio < 0.9 || ratio > 1.1 {
		t.Errorf("estimated %s, and the application has %v", estimate, shown.Usage)
	}
	out = command{args: []string{"session", "revoke", "--of-user", "shop/violet", "--socket", r.socket}}.run(t)
	if !strings.Contains(out.stdout, "75 sessions") || !strings.Contains(out.stderr, "remember-me") {
		t.Errorf("revoke prints %q and %q", out.stdout, out.stderr)
	}
}

func TestImport_GuidesToTheSettingsOfAnUnknownLibrary(t *testing.T) {
	t.Parallel()
	r := startImportFixture(t)
	id := strings.Repeat("6f1ed002", 8)
	r.do(r.old, "SET", "CLUB_sessions:"+id, `{"auth":{"member_no":101},"views":1}`, "EX", 3600)
	wantOutput := func(line, want string) {
		t.Helper()
		out := command{args: strings.Fields(line), dir: r.dir, stdin: id}.run(t)
		if !strings.Contains(out.stdout+out.stderr, want) {
			t.Errorf("%s: want %q in:\n%s%s", line, want, out.stdout, out.stderr)
		}
	}
	const check, pattern = "app check --from-file old.url", "CLUB_sessions:{id:16+}"
	wantOutput(check, "auth.member_no, views;")
	wantOutput(check+" --user-field auth.no", "No sampled value has the user field auth.no.")
	wantOutput(check+" --user-field auth.member_no",
		"add NAME --framework json --user-field auth.member_no --session-pattern '"+pattern+"'\n")
	r.operate("app", "set", "shop", "--user-field", "auth.member_no")
	wantOutput("import --from-file old.url --to-file new.url", "none of the keys is a session")
	wantOutput("app show shop --socket "+r.socket, "set shop --framework json --session-pattern '"+pattern+"'\n")
	r.operate("app", "set", "shop", "--framework", "json", "--session-pattern", pattern)
	again := command{args: strings.Fields("import --from-file old.url --to-file new.url"), dir: r.dir}.run(t)
	if again.code != 0 || strings.Contains(again.stderr, "warning") {
		t.Errorf("with sessions, the import ends with %d:\n%s", again.code, again.stderr)
	}
	wantOutput("session revoke --of-user shop/101 --socket "+r.socket, "until the cookie changes")
}

func TestImport_SkipsRejectedSessions(t *testing.T) {
	t.Parallel()
	r := startImportFixture(t)
	const bob = `{"cookie":{},"passport":{"user":"bob"}}`
	r.do(r.new, "SET", sessionPrefix+"earlier", bob)
	r.operate("user", "disable", "shop/bob")
	large := annsSession(strings.Repeat("x", 1<<20))
	r.do(r.old, "MSET", sessionPrefix+"ann", annsSession("one"), sessionPrefix+"bob", bob, sessionPrefix+"large", large,
		sessionPrefix+"too-large", strings.Repeat("x", 5<<20))
	r.runImport("2 imported", "1 skipped: the value or the name", "1 skipped: rejected by Hydrastore: NOPERM")
	r.wantValue(sessionPrefix+"ann", annsSession("one"))
	r.wantValue(sessionPrefix+"large", large)
	r.wantValue(sessionPrefix+"bob", "")
}

func TestImport_FailsAtMemoryQuota(t *testing.T) {
	t.Parallel()
	r := startImportFixture(t)
	r.operate("app", "set", "shop", "--max-memory", "64KiB")
	r.do(r.old, "SET", sessionPrefix+"large", annsSession(strings.Repeat("x", 100<<10)))
	got := command{args: []string{"import", "--from-file", "old.url", "--to-file", "new.url"}, dir: r.dir}.run(t)
	if got.code != 1 || !strings.Contains(got.stderr, "OOM") {
		t.Errorf("got code %d, want 1 and OOM\n%s%s", got.code, got.stdout, got.stderr)
	}
}

func TestImport_WarnsOfEvictions(t *testing.T) {
	t.Parallel()
	const visitors = 2000
	r := startImportFixture(t)
	r.do(r.new, "SET", sessionPrefix+"ann", annsSession("one")) // sessions are evicted only once a user is recognised
	r.operate("app", "set", "shop", "--max-memory", "1MiB")
	for n := range visitors {
		r.do(r.old, "SET", fmt.Sprint(sessionPrefix, n), `{"cookie":{},"cart":"`+strings.Repeat("x", 500)+`"}`, "EX", 3600)
	}
	importAll := command{args: strings.Fields("import --from-file old.url --to-file new.url"), dir: r.dir}
	got := importAll.run(t)
	missing := 1 + visitors - r.new.DBSize(t.Context()).Val()
	if want := fmt.Sprintf("has evicted %d keys", missing); missing == 0 || !strings.Contains(got.stderr, want) {
		t.Fatalf("got code %d, want %q\n%s%s", got.code, want, got.stdout, got.stderr)
	}

	r.operate("app", "set", "shop", "--max-memory", "8MiB")
	if err := os.Remove(filepath.Join(r.dir, "old.url.checkpoint")); err != nil {
		t.Fatal(err)
	}
	got = importAll.run(t)
	if keys := r.new.DBSize(t.Context()).Val(); keys != 1+visitors || strings.Contains(got.stderr, "warning") {
		t.Errorf("after the advice, got %d keys, want %d and no warning\n%s%s", keys, 1+visitors, got.stdout, got.stderr)
	}
}

func TestImport_EmptySourceDeletesNothing(t *testing.T) {
	t.Parallel()
	r := startImportFixture(t)
	r.do(r.old, "SET", sessionPrefix+"a", annsSession("one"), "EX", 3600)
	r.runImport("1 imported")
	r.do(r.old, "FLUSHALL")
	r.runImport("0 imported")
	r.wantValue(sessionPrefix+"a", annsSession("one"))
}

// Errors give the reason and never contain a password.
func TestImport_Errors(t *testing.T) {
	t.Parallel()
	r := startImportFixture(t)
	write := func(file, text string) {
		if err := os.WriteFile(filepath.Join(r.dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("typo", "# the old one\nredis://:Harbour/3@violet@127.0.0.1:6379\n")
	write("empty", "\n")
	key := strings.Repeat("k", 43)
	write("two", "redis://shop:"+r.new.Options().Password+"@"+r.new.Options().Addr+"/2")
	write("wrong", "redis://shop:"+key+"@"+r.new.Options().Addr)
	write("bad", "an unrelated text file")
	r.do(r.old, "SET", sessionPrefix+"a", annsSession("one"))
	r.runImport("1 imported")
	for name, test := range map[string]struct {
		line string
		code int
		want string
	}{
		"no files":    {"", 2, "--from-file and --to-file are required"},
		"missing":     {"--from-file none --to-file new.url", 2, "none cannot be read"},
		"a typo":      {"--from-file typo --to-file new.url", 2, "line 2 of typo is not a URL"},
		"empty":       {"--from-file empty --to-file new.url", 2, "no URL in empty"},
		"no key":      {"--from-file old.url --to-file typo", 2, "line 2 of typo"},
		"the same":    {"--from-file new.url --to-file new.url", 2, "name the same server"},
		"wrong key":   {"--from-file old.url --to-file wrong", 1, "WRONGPASS"},
		"no notes":    {"--from-file old.url --to-file new.url --checkpoint-file bad", 1, "not a checkpoint file"},
		"other notes": {"--from-file old.url --to-file two --checkpoint-file old.url.checkpoint", 1, "another application"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := command{args: append([]string{"import"}, strings.Fields(test.line)...), dir: r.dir}.run(t)
			if got.code != test.code || !strings.Contains(got.stderr, test.want) {
				t.Errorf("got code %d, want %d, and %q\n%s", got.code, test.code, test.want, got.stderr)
			}
			if strings.Contains(got.stderr, "violet") || strings.Contains(got.stderr, key) {
				t.Errorf("the error shows a password: %s", got.stderr)
			}
		})
	}
}
