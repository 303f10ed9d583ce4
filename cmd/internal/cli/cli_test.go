package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// newPopulatedTerminal adds to newTerminal a saved login of ada with attributes, three sessions of bob, the application
// shop, a failed login of eve, and the policy unused. It returns a replacer of {id1} and {id2} by two of bob's IDs.
func newPopulatedTerminal(t *testing.T) (*terminal, *strings.Replacer) {
	t.Helper()
	node := newNode(t, nodetest.Options{Passphrase: "a long passphrase", History: historyOnSecondPage})
	x := newTerminalFor(t, node, node)
	x.logIn()
	ada := contract.Call{Key: x.savedKey()}
	_, err := node.PatchAttributes(t.Context(), ada, session.AttributePatch{"cart": []byte(`[1]`)}, nil)
	check(t, err)
	_, err = node.SealAttributes(t.Context(), ada, session.AttributePatch{"credentials": []byte(`"sealed-secret"`)}, nil)
	check(t, err)
	ids := strings.NewReplacer("{id1}", x.addSession("bob"), "{id2}", x.addSession("bob"))
	x.addSession("bob")
	x.addShop()
	x.run("login eve --password wrong")
	x.must("policy set unused --create")
	x.takeRequests()
	return x, ids
}

// historyOnSecondPage is an audit log whose first page has no event of the user.
func historyOnSecondPage(_ context.Context, q session.HistoryQuery) (session.HistoryPage, error) {
	if q.Before == "" {
		return session.HistoryPage{Next: "further", Lagging: true}, nil
	}
	login := session.HistoryEvent{Time: nodetest.Start(), Kind: session.EventLogin, Description: "logged in", User: q.User}
	return session.HistoryPage{Events: []session.HistoryEvent{login}, LeaderOnly: true}, nil
}

// commandCase is a command line that must succeed.
type commandCase struct {
	before      string // a command line that prepares the cluster
	line, stdin string
	out         []string // substrings of standard output
	requests    string   // see takeRequests; "" = not checked
}

// run runs the case. fill replaces the placeholders in its texts.
func (c commandCase) run(x *terminal, fill func(string) string) {
	x.t.Helper()
	if c.before != "" {
		x.must(fill(c.before))
		x.takeRequests()
	}
	x.stdin = c.stdin
	stdout := x.must(fill(c.line))
	for _, want := range c.out {
		if !strings.Contains(stdout, fill(want)) {
			x.t.Errorf("got:\n%s\nwant in it: %q", stdout, want)
		}
	}
	if c.requests != "" {
		x.wantRequests(fill(c.requests))
	}
	if strings.Contains(stdout, "sealed-secret") {
		x.t.Errorf("a sealed attribute is printed:\n%s", stdout)
	}
	if strings.Contains(c.line, "-o json") && !json.Valid([]byte(stdout)) {
		x.t.Errorf("invalid JSON:\n%s", stdout)
	}
}

// TestCommands runs every command as a logged-in admin, and checks the output and the requests that reach the cluster.
func TestCommands(t *testing.T) {
	t.Parallel()
	current := filepath.Join(t.TempDir(), "current")
	check(t, os.WriteFile(current, []byte(password+"\n"), 0o600))
	cases := []commandCase{
		{
			line: "whoami",
			out:  []string{"user          ada", "roles         admin", "expires       2026-01-02 03:34:05Z", `{"cart":[1]}`},
		},
		{line: "whoami", out: []string{"auth time     2026-01-02 03:04:05Z by password"}},
		{line: "whoami -o json", out: []string{
			`"auth_time": "2026-01-02T03:04:05.678Z"`, `"rotate": false`, `"user": "ada"`, `"idle_timeout_s": 1800`,
			`"expires_at": "2026-01-02T03:34:05.678Z"`,
		}},
		{line: "session list", out: []string{"ID ", "{id1}", "192.0.2.7"}, requests: "GET /v1/sessions?limit=1000"},
		{
			line: "session list --of-user shop/42 --application shop", out: []string{"shop/42"},
			requests: "GET /v1/sessions?application=shop&limit=1000&user=shop%2F42",
		},
		{line: "session list --limit 2", out: []string{"only the first 2; --limit 0 shows all"}},
		{
			line:     "session list -o json --of-user ada --client-ip 192.0.2.7 --policy web --idle-longer-than 10m",
			out:      []string{`"items": [`, `"next_cursor": null`},
			requests: "GET /v1/sessions?client_ip=192.0.2.7&idle_longer_than=600&limit=1000&policy=web&user=ada",
		},
		{line: "session list --search ad", requests: "GET /v1/sessions?limit=1000&user_prefix=ad"},
		{line: "session list --permanent", requests: "GET /v1/sessions?limit=1000&permanent=true"},
		{
			line: "session delegate --label backup --idle-timeout 10m", out: []string{"hs_"},
			requests: `POST /v1/session/delegate {"idle_timeout_s":600,"label":"backup"}`,
		},
		{
			line: "session delegate --label backup -o json", out: []string{`"key": "hs_`, `"parent_id": "`, `"label": "backup"`},
			requests: `POST /v1/session/delegate {"label":"backup"}`,
		},
		{line: "session show {id1}", out: []string{"user          bob", "curl\uFFFD"}},
		{
			line: "session revoke {id1} {id2}", out: []string{"2 sessions revoked"},
			requests: "DELETE /v1/sessions/{id1}; DELETE /v1/sessions/{id2}",
		},
		{
			line: "session revoke --of-user bob", out: []string{"3 sessions revoked"},
			requests: "DELETE /v1/sessions?user=bob",
		},
		{line: "session revoke --all -o json", out: []string{`"revoked": 6`}, requests: "DELETE /v1/sessions?all=true"},

		{
			line: "app add blog --session-pattern a,b:{id} --session-pattern c:{id} --policy web " +
				"--user-field passport.user --realm customers --max-memory 5GiB --eviction volatile-ttl --scripts=false",
			out: []string{"redis://blog:hs_", "@127.0.0.1:8703\n"},
			requests: `POST /v1/applications {"eviction":"volatile-ttl","framework":"","max_memory_bytes":5368709120,` +
				`"name":"blog","policy":"web","profile":"","realm":"customers","scripts":false,` +
				`"session_patterns":["a,b:{id}","c:{id}"],"user_field":"passport.user"}`,
		},
		{
			line: "app add blog -o json", out: []string{`"address": "redis://blog:hs_`, `"key": "hs_`},
			requests: `POST /v1/applications {"eviction":"anonymous","framework":"","max_memory_bytes":0,"name":"blog",` +
				`"policy":"","profile":"","realm":"","scripts":true,"session_patterns":[],"user_field":""}`,
		},
		{
			line: "app set shop --realm customers", out: []string{"application shop updated"},
			requests: `PATCH /v1/applications/shop {"realm":"customers"}`,
		},
		{
			line: "app set shop --session-pattern= --max-memory 0 --eviction anonymous --scripts",
			requests: `PATCH /v1/applications/shop {"eviction":"anonymous","max_memory_bytes":0,"scripts":true,` +
				`"session_patterns":[]}`,
		},
		{
			line: `app set shop --profile {"name":"a","keys":["a{id}"],"type":"hash"}`,
			requests: `PATCH /v1/applications/shop {"framework":"",` +
				`"profile":"{\"name\":\"a\",\"keys\":[\"a{id}\"],\"type\":\"hash\"}"}`,
		},
		{line: "app list", out: []string{"PLAIN KEYS  MEMORY", "2         7           ", "2.1 KiB of 64 MiB"}},
		{line: "app show shop", out: []string{
			"session patterns  sess:{id}", "scripts           false", "max memory        64 MiB", "2.1 KiB of 64 MiB",
			"plain keys        7 (", " of 48 MiB)",
		}},
		{before: "user disable shop", line: "app show shop", out: []string{"disabled", "hydrastore user enable shop"}},
		{line: "app show shop -o json", out: []string{
			`"sess:{id}"`, `"sessions": 2`, `"quota_bytes": 67108864`, `"eviction": "noeviction"`,
		}},
		{line: "app key shop", out: []string{"redis://shop:hs_"}, requests: "POST /v1/applications/shop/keys"},
		{
			line: "app delete shop", out: []string{"application shop deleted; 2 sessions revoked"},
			requests: "DELETE /v1/applications/shop",
		},

		{
			line: "user add zoe --role service,user --policy web --new-password-file -", stdin: "long-enough\n",
			out:      []string{"user zoe created with roles service,user"},
			requests: `POST /v1/users {"password":"long-enough","policies":["web"],"roles":["service","user"],"user":"zoe"}`,
		},
		{
			line: "user add zoe --no-password", out: []string{"user zoe created"},
			requests: `POST /v1/users {"roles":["user"],"user":"zoe"}`,
		},
		{
			line:     "user add zoe --no-password --md5-login",
			requests: `POST /v1/users {"md5_login":true,"roles":["user"],"user":"zoe"}`,
		},
		{
			line:     "user add zoe --no-password --group a,b --email e@x",
			requests: `POST /v1/users {"email":"e@x","groups":["a","b"],"roles":["user"],"user":"zoe"}`,
		},
		{
			line: "user passwd eve --new-password-file -", stdin: "long-enough", out: []string{"password of eve updated"},
			requests: `PATCH /v1/users/eve {"password":"long-enough"}`,
		},
		{
			line: "user passwd eve --revoke-permanent --new-password-file -", stdin: "long-enough",
			requests: `PATCH /v1/users/eve {"password":"long-enough","revoke_permanent":true}`,
		},
		{
			line: "user passwd --current-password-file " + current + " --new-password-file -", stdin: "long-enough",
			out:      []string{"your password was updated"},
			requests: `PATCH /v1/users/ada {"current_password":"correct-horse","password":"long-enough"}`,
		},
		{
			line: "user set eve --policy web,default --role user --md5-login", out: []string{"user eve updated"},
			requests: `PATCH /v1/users/eve {"md5_login":true,"policies":["web","default"],"roles":["user"]}`,
		},
		{line: "user set eve --group a,b", requests: `PATCH /v1/users/eve {"groups":["a","b"]}`},
		{line: "user set eve --group= --email=", requests: `PATCH /v1/users/eve {"email":"","groups":[]}`},
		{line: "user set eve --md5-login=false", requests: `PATCH /v1/users/eve {"md5_login":false}`},
		{line: "user history ada", out: []string{
			"2026-01-02 03:04:05Z", "logged in", "only while it is the leader", "The newest events are missing",
		}},
		{line: "user history ada -o json", out: []string{`"event": "login"`, `"message": "logged in"`}},
		{line: "user list", out: []string{"USER", "eve   user     default                   enabled  set"}},
		{before: "user disable eve", line: "user show eve", out: []string{"disabled"}},
		{line: "user rename eve Eva", out: []string{"user eve renamed to"}, requests: `PATCH /v1/users/eve {"user":"Eva"}`},
		{line: "user unlock eve", out: []string{"failed logins cleared for eve"}, requests: "DELETE /v1/throttle?user=eve"},
		{
			line: "user unlock --client-ip 192.0.2.1", out: []string{"no failed logins recorded for 192.0.2.1"},
			requests: "DELETE /v1/throttle?client_ip=192.0.2.1",
		},
		{line: "user disable eve", out: []string{"user eve disabled"}, requests: `PATCH /v1/users/eve {"disabled":true}`},
		{line: "user enable eve", out: []string{"user eve enabled"}, requests: `PATCH /v1/users/eve {"disabled":false}`},
		{
			line: "user delete eve bob", out: []string{"2 users deleted"},
			requests: "DELETE /v1/users/eve; DELETE /v1/users/bob",
		},

		{line: "policy list", out: []string{"default      30m           12h                none                56.25s"}},
		{line: "policy show default", out: []string{
			"idle timeout              30m", "bind address              off", "allow permanent           false",
			"key format                native",
		}},
		{line: "policy show default -o json", out: []string{`"touch_window_s": -1`, `"effective_touch_window_s": 56.25`}},
		{
			line: "policy presets",
			out:  []string{"netx               30m           none               1h                  1s", "high-value"},
		},
		{line: "policy presets -o json", out: []string{`"inactivity_timeout_s": 3600`}},
		{line: "policy set default --idle-timeout 5m --dry-run", out: []string{
			"idle timeout              5m",
			"Nothing was changed. Of 5 sessions, 0 would expire immediately and 4 would expire earlier.",
		}},
		{line: "policy set default --idle-timeout 5m --dry-run -o json", out: []string{`"expire_sooner": 4`}},
		{
			line: "policy set default --inactivity-timeout 1h --no-tickle=true --bind-address strict " +
				"--allow-permanent=false --allow-longer-idle=true",
			requests: `PATCH /v1/policies/default {"allow_longer_idle":true,"allow_permanent":false,"bind_address":"strict",` +
				`"inactivity_timeout_s":3600,"no_tickle":true}`,
		},
		{
			line: "policy set default --idle-timeout 15m", out: []string{"changed"},
			requests: `PATCH /v1/policies/default {"idle_timeout_s":900}`,
		},
		{
			line: "policy set new --create --touch-window auto", out: []string{"new", "created"},
			requests: `PATCH /v1/policies/new {"touch_window_s":-1}; PUT /v1/policies/new {"touch_window_s":-1}`,
		},
		{line: "policy set web --absolute-lifetime none", requests: `PATCH /v1/policies/web {"absolute_lifetime_s":0}`},
		{
			line: "policy set web --max-sessions-per-user 5 --max-sessions-per-address none --max-sessions 1000 " +
				"--on-limit evict_idle --single-session=true --count-permanent=true",
			requests: `PATCH /v1/policies/web {"count_permanent":true,"max_sessions":1000,"max_sessions_per_address":0,` +
				`"max_sessions_per_user":5,"on_limit":"evict_idle","single_session":true}`,
		},
		{line: "policy set web --rotate-grace 10s", requests: `PATCH /v1/policies/web {"rotate_grace_s":10}`},
		{line: "policy set web --rotate-grace none", requests: `PATCH /v1/policies/web {"rotate_grace_s":0}`},
		{line: "policy set web --attributes local", requests: `PATCH /v1/policies/web {"attributes":"local"}`},
		{line: "policy set web --key-format hex32", requests: `PATCH /v1/policies/web {"key_format":"hex32"}`},
		{line: "policy delete unused", out: []string{"policy unused deleted"}, requests: "DELETE /v1/policies/unused"},
		{
			line: "limits set --max-user-memory 16MiB", out: []string{"16 MiB", "changed"},
			requests: `PATCH /v1/limits {"max_user_bytes":16777216}`,
		},
		{line: "limits show", out: []string{"MAX SESSIONS  ON LIMIT", "any           reject"}},
		{
			line:     "limits set --max-sessions 100 --on-limit evict_oldest",
			out:      []string{"100           evict_oldest", "changed"},
			requests: `PATCH /v1/limits {"max_sessions":100,"on_limit":"evict_oldest"}`,
		},
		{
			line:     "limits set --max-sessions none -o json",
			out:      []string{`"max_sessions": 0`, `"on_limit": "reject"`, `"version": `},
			requests: `PATCH /v1/limits {"max_sessions":0}`,
		},

		{
			before: "session revoke {id1} {id2}", line: "cluster activity",
			out: []string{"Z  6       1              ", "revoked 2"},
		},
		{line: "cluster activity -o json", out: []string{`"logins": 6`}},
		{line: "cluster reseal", out: []string{"0 values resealed"}},

		{line: "logout", out: []string{"logged out"}, requests: "DELETE /v1/session"},
		{line: "health", out: []string{"ready"}},
		{line: "version", out: []string{"v1.2.3"}},
		{line: "version -o json", out: []string{`"version": "v1.2.3"`}},
		{line: "completion bash", out: []string{"__start_hydrastore"}},
		{line: "completion zsh", out: []string{"#compdef hydrastore"}},
		{line: "completion fish", out: []string{"complete -c hydrastore"}},
		{line: "completion powershell", out: []string{"Register-ArgumentCompleter"}},
		{line: "config check", out: []string{"ok: no file, the environment and flags"}},
		{line: "", out: []string{"A clustered session store", "Exit codes"}},
		{line: "session revoke --help", out: []string{"Revokes the given sessions", "-o, --output"}},
	}
	for _, c := range cases {
		t.Run(c.line, func(t *testing.T) {
			t.Parallel()
			x, ids := newPopulatedTerminal(t)
			c.run(x, ids.Replace)
		})
	}
}

func TestCommands_ManageMembers(t *testing.T) {
	t.Parallel()
	for _, c := range []commandCase{
		{line: "cluster members", out: []string{
			"one   n1  leader    healthy  alive    0", "two   b2  follower  FAILING  suspect  -    20ms",
			"leader one, term 1, index ", ", 1 session\n",
		}},
		{line: "cluster members -o json", out: []string{`"leader_id": "n1"`, `"lag": null`, `"last_contact_s": 0.02`}},
		{
			line: "cluster add four:8701", out: []string{"four:8701 invited"},
			requests: `POST /v1/cluster/members {"peer_address":"four:8701"}`,
		},
		{line: "cluster remove two", out: []string{"two removed"}, requests: "DELETE /v1/cluster/members/b2"},
		{line: "cluster remove b2", requests: "DELETE /v1/cluster/members/b2"},
		{
			line: "cluster transfer", out: []string{"leadership transferred to another server"},
			requests: "POST /v1/cluster/leader {}",
		},
		{
			line: "cluster transfer two -o json", out: []string{`"done": true`},
			requests: `POST /v1/cluster/leader {"id":"b2"}`,
		},
	} {
		t.Run(c.line, func(t *testing.T) {
			t.Parallel()
			node := newNode(t, nodetest.Options{Others: failingPeer()})
			x := newTerminalFor(t, node, node)
			x.logIn()
			c.run(x, func(text string) string { return text })
		})
	}
}

func TestApp_ShowsIncidents(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	conn, err := x.node.OpenKeyspace(t.Context(), contract.Call{Key: x.addShop()}, "")
	check(t, err)
	for range 5 {
		conn.Report(session.IncidentUnsupported, "xadd")
	}
	for line, want := range map[string]string{
		"app list":              "of 64 MiB  5",
		"app show shop":         "unsupported_command xadd (5 times, last 2026-01-02 03:04:05Z)",
		"app show shop -o json": `"detail": "xadd"`,
	} {
		await(t, line, func() error { // a node replicates incidents after a second
			if got := x.must(line); !strings.Contains(got, want) {
				return fmt.Errorf("got %s, want %q in it", got, want)
			}
			return nil
		})
	}
}

// A script with an empty variable must not revoke all sessions.
func TestSessionRevoke_RejectsEmptyFilter(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	for _, name := range []string{"--of-user", "--search", "--client-ip", "--application"} {
		_, stderr, code := x.run("session revoke --policy web " + name + "=")
		if want := name + " is empty"; code != cli.ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("exit code %d and %q, want %q", code, stderr, want)
		}
	}
	x.wantRequests("")
}

// scriptedReseal answers each request to reseal with the result for its cursor.
type scriptedReseal struct {
	nodetest.Service
	results map[string]session.ResealResult
}

func (s scriptedReseal) Reseal(_ context.Context, _ contract.Call, cursor string) (session.ResealResult, error) {
	return s.results[cursor], nil
}

func TestClusterReseal_ReportsAllPages(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		results     map[string]session.ResealResult
		text        string
		count, left string // in JSON
	}{
		"two pages": {
			map[string]session.ResealResult{"": {Count: 3, Left: 2, NextCursor: "c1"}, "c1": {Count: 2}},
			`^5 values resealed, 0 remaining\n$`, "5", "0",
		},
		"unknown remainder": {
			map[string]session.ResealResult{"": {Count: 3, Left: session.LeftUnknown}},
			`^3 values resealed\. The remaining count is unknown`, "3", "null",
		},
		"nothing to reseal": {
			map[string]session.ResealResult{"": {Left: session.LeftUnknown}}, `^0 values resealed\n$`, "0", "null",
		},
	} {
		node := newNode(t, nodetest.Options{})
		x := newTerminalFor(t, node, scriptedReseal{node, c.results})
		x.logIn()
		if got := x.must("cluster reseal"); !regexp.MustCompile(c.text).MatchString(got) {
			t.Errorf("%s: got %q, want %s", name, got, c.text)
		}
		got := x.must("cluster reseal -o json")
		if !strings.Contains(got, `"resealed": `+c.count) || !strings.Contains(got, `"left": `+c.left) {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

// A login can request per-session timeouts.
func TestLogin_TimeoutFlags(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	for flags, members := range map[string]string{
		"--permanent --policy app": `"password":"correct-horse","permanent":true,"policy":"app"`,
		"--idle-timeout 90s":       `"idle_timeout_s":90,"password":"correct-horse"`,
		"--idle-timeout none":      `"idle_timeout_s":0,"password":"correct-horse"`,
	} {
		x.must("login ada --password " + password + " " + flags)
		x.wantRequests(`POST /v1/sessions {` + members + `,"user":"ada"}`)
	}
	if _, stderr, code := x.run("login ada --idle-timeout soon"); code != cli.ExitUsage ||
		!strings.Contains(stderr, "a duration such as 90s") {
		t.Errorf("a wrong duration: exit code %d, %s", code, stderr)
	}
}

// Common command-line mistakes produce the expected exit code and message.
func TestCommands_UsageErrors(t *testing.T) {
	t.Parallel()
	cases := []struct {
		line, stdin string
		environ     string
		code        int
		want        string
	}{
		{line: "sesion", code: cli.ExitUsage, want: `unknown command "hydrastore sesion"; did you mean session?`},
		{
			line: "session",
			code: cli.ExitUsage,
			want: "missing subcommand: hydrastore session delegate|find|list|reauthenticate|revoke|rotate|show",
		},
		{line: "session lst", code: cli.ExitUsage, want: `unknown command "hydrastore session lst"; did you mean list?`},
		{line: "whoami --nope", code: cli.ExitUsage, want: "unknown flag: --nope"},
		{line: "session rotate --socket /none", code: cli.ExitUsage, want: "no session to rotate"},
		{line: "session delegate --label x --user ada", code: cli.ExitUsage, want: "omit --user"},
		{line: "session delegate", code: cli.ExitUsage, want: "--label is required"},
		{line: "session reauthenticate --user ada", code: cli.ExitUsage, want: "omit --user"},
		{line: "server --api_listn x", code: cli.ExitUsage, want: "did you mean --api-listen?"},
		{
			line: "whoami --address localhost",
			code: cli.ExitUsage,
			want: `"localhost" has no port: write localhost:8700, or https://localhost for port 443`,
		},
		{line: "whoami -z", code: cli.ExitUsage, want: "unknown shorthand flag"},
		{line: "whoami extra", code: cli.ExitUsage, want: "usage: hydrastore whoami"},
		{line: "whoami -o xml", code: cli.ExitUsage, want: "use json or table"},
		{line: "whoami -us", code: cli.ExitUsage, want: "flag needs an argument: --session-key"},
		{line: "whoami --timeout 0s", code: cli.ExitUsage, want: "--timeout must be positive"},
		{line: "whoami --timeout soon", code: cli.ExitUsage, want: "invalid argument"},
		{line: "whoami --address nowhere/x", code: cli.ExitUsage, want: "is not a node address"},
		{line: "whoami --address a:1 --socket b", code: cli.ExitUsage, want: "not both"},
		{line: "whoami --user ada --session-key hs_x", code: cli.ExitUsage, want: "use --user or --session-key, not both"},
		{line: "whoami --password x", code: cli.ExitUsage, want: "a password requires --user"},
		{
			line: "whoami --password-file -", environ: "HYDRASTORE_SESSION_KEY=x", code: cli.ExitUsage,
			want: "a password requires --user",
		},
		{line: "whoami --session-key hs_x --password x", code: cli.ExitUsage, want: "a password requires --user"},
		{line: "cluster members --socket /none --password x", code: cli.ExitUsage, want: "--socket needs no login"},
		{line: "whoami --issue-key", code: cli.ExitUsage, want: "--issue-key requires --user"},
		{line: "whoami --user ada", code: cli.ExitUsage, want: "a password is required: use --password-file"},
		{line: "user add ada --socket /none", code: cli.ExitUsage, want: "a password is required: use --new-password-file"},
		{line: "whoami --user ada --password x --password-file y", code: cli.ExitUsage, want: "not both"},
		{line: "whoami --user ada --password-file /none", code: cli.ExitUsage, want: "/none cannot be read: no such file"},
		{line: "whoami --user ada --password-file -", code: cli.ExitUsage, want: "there is no password in the first line"},
		{line: "restore - --sessions keep --socket /none", code: cli.ExitUnavailable, want: "Nothing was changed."},
		{line: "restore x --sessions keep", code: cli.ExitUsage, want: "use --socket FILE"},
		{line: "whoami --ca-file /none", code: cli.ExitUsage, want: "CA file: open /none"},
		{
			line: "whoami --session-key hello",
			code: cli.ExitUnauthenticated,
			want: "the session key is not valid, or its session has ended",
		},
		{line: "whoami", code: cli.ExitUnauthenticated, want: "you are not logged in"},
		{line: "whoami", environ: "HYDRASTORE_SESSION_KEY=x", code: cli.ExitUnauthenticated, want: "not valid"},
		{line: "whoami --socket /none", code: cli.ExitUsage, want: "you are the operator"},
		{
			line: "cluster members --socket /none --timeout 1s",
			code: cli.ExitUnavailable,
			want: "--socket takes the socket of a node that runs on this machine",
		},
		{line: "cluster members --socket /none --user ada", code: cli.ExitUsage, want: "--socket needs no login"},
		{line: "login", code: cli.ExitUsage, want: "a user name is required: hydrastore login USER"},
		{line: "policy set web --preset best", code: cli.ExitUsage, want: `"--preset" flag: use application, `},
		{line: "policy set web --no-tickle=5", code: cli.ExitUsage, want: "use true or false"},
		{line: "user set eve", code: cli.ExitUsage, want: "nothing to change"},
		{line: "login ada --user bob", code: cli.ExitUsage, want: "conflicting user names"},
		{line: "login ada --socket x", code: cli.ExitUsage, want: "not with --socket"},
		{
			line:  "login ada --password-file -",
			stdin: "wrong",
			code:  cli.ExitUnauthenticated,
			want:  "the user name or password is not right",
		},
		{line: "login ada", environ: "HYDRASTORE_PASSWORD=wrong", code: cli.ExitUnauthenticated, want: "not right"},
		{line: "session show", code: cli.ExitUsage, want: "usage: hydrastore session show ID"},
		{line: "completion tcsh", code: cli.ExitUsage, want: "invalid argument"},
		{line: "bench", code: cli.ExitUsage, want: "usage: hydrastore bench"},
		{line: "bench read", code: cli.ExitUsage, want: "invalid argument"},
		{line: "bench check --clients 0", code: cli.ExitUsage, want: "--clients is 0, must be 1 to 4096"},
		{line: "bench check --consistency weak", code: cli.ExitUsage, want: "use linearizable or local"},
		{line: "bench check-extend --consistency local", code: cli.ExitUsage, want: "extends nothing"},
		{line: "config check /none.yaml", code: cli.ExitUsage, want: "/none.yaml: cannot be read: no such file"},
		{line: "config check --log-level loud", code: cli.ExitUsage, want: `--log-level: log.level: use debug`},
		{
			line:    "config check",
			environ: "HYDRASTORE_NODE_NMAE=x",
			code:    cli.ExitUsage,
			want:    "did you mean HYDRASTORE_NODE_NAME?",
		},
		{line: "server --api-listen nowhere", code: cli.ExitUsage, want: "--api-listen: api.listen: host:port is needed"},
		{
			line:    "server",
			environ: "HYDRASTORE_ADMIN_PASSWORD=short",
			code:    cli.ExitUsage,
			want:    "HYDRASTORE_ADMIN_PASSWORD: a password has at least 8 characters",
		},
		{line: "server", environ: "HYDRASTORE_ADMIN_PASSWORD_FILE=/none", code: cli.ExitUsage, want: "/none cannot be read"},
		{line: "server --config=", code: cli.ExitUsage, want: "the name of a file is needed"},
		{line: "dev --once --config=", code: cli.ExitUsage, want: "the name of a file is needed"},
		{line: "server extra", code: cli.ExitUsage, want: "usage: hydrastore server"},
		{line: "dev --port-base 70000 --once", code: cli.ExitUsage, want: "--port-base is 70000"},
	}
	for _, c := range cases {
		t.Run(c.line, func(t *testing.T) {
			t.Parallel()
			x := newTerminal(t)
			if strings.Contains(c.line, "--socket") || strings.Contains(c.line, "--address") {
				x.environ = []string{"HYDRASTORE_LOGIN_FILE=" + x.login}
			}
			x.environ = append(x.environ, c.environ)
			x.stdin = c.stdin
			stdout, stderr, code := x.run(c.line)
			if code != c.code || !strings.Contains(stderr, c.want) || !strings.HasPrefix(stderr, "hydrastore: ") {
				t.Errorf("got exit code %d and\n%s\nwant %d and %q in it", code, stderr, c.code, c.want)
			}
			if stdout != "" {
				t.Errorf("standard output is not empty: %q", stdout)
			}
		})
	}
}

// failingUpdates fails each update of a user.
type failingUpdates struct {
	nodetest.Service
	err error
}

func (s failingUpdates) UpdateUser(
	context.Context, contract.Call, string, session.UserChange,
) (session.UserResult, error) {
	return session.UserResult{}, s.err
}

// Each kind of cluster error maps to its exit code.
func TestCommands_ExitCodes(t *testing.T) {
	t.Parallel()
	cases := map[session.Code]int{
		session.CodeForbidden: cli.ExitFailure, session.CodeNotFound: cli.ExitFailure, session.CodeExists: cli.ExitFailure,
		session.CodeConflict: cli.ExitFailure, session.CodeInternal: cli.ExitFailure, session.CodeInvalid: cli.ExitUsage,
		session.CodeTooLarge: cli.ExitUsage, session.CodeUnauthenticated: cli.ExitUnauthenticated,
		session.CodeNoQuorum: cli.ExitUnavailable, session.CodeUnavailable: cli.ExitUnavailable,
		session.CodeOutcomeUnknown: cli.ExitUnavailable,
	}
	for code, want := range cases {
		t.Run(string(code), func(t *testing.T) {
			t.Parallel()
			node := newNode(t, nodetest.Options{})
			x := newTerminalFor(t, node, failingUpdates{node, session.Errorf(code, "so it is")})
			x.logIn()
			_, stderr, got := x.run("user disable eve --timeout 2s")
			if got != want || stderr == "" {
				t.Errorf("got exit code %d, want %d: %s", got, want, stderr)
			}
		})
	}
}

func TestSessionRevoke_InvalidIDRevokesNothing(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	for _, line := range []string{"session revoke " + x.addSession("bob") + " nonsense", "session revoke",
		"session revoke --all --of-user bob", "session revoke --client-ip here"} {
		if _, stderr, code := x.run(line); code != cli.ExitUsage {
			t.Errorf("%s: got exit code %d, want 2: %s", line, code, stderr)
		}
	}
	x.wantRequests("")
}

func TestLogin_FileIsPrivate(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.stdin = password + "\n"
	out := x.must("login Ada --password-file - --policy web")
	if !strings.Contains(out, "its key is saved in "+x.login) || strings.Contains(out, session.KeyPrefix) {
		t.Errorf("got %s; want the file named and no key", out)
	}
	info, err := os.Stat(x.login)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode().Perm() != 0o600 {
		t.Errorf("the file has mode %v, want 0600", info.Mode())
	}
	x.wantRequests(`POST /v1/sessions {"password":"correct-horse","policy":"web","user":"Ada"}`)
	if err := os.Chmod(x.login, 0o640); err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := x.run("whoami"); code != cli.ExitUsage || !strings.Contains(stderr, "others can read") {
		t.Errorf("a readable file: got exit code %d: %s", code, stderr)
	}
}

// A rotated key replaces the saved key, or is printed if the old key was passed explicitly.
func TestSessionRotate_SavesOrPrintsKey(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	x.stdin = password
	for _, line := range []string{"session rotate", "session reauthenticate --password-file -"} {
		out, stderr, code := x.run(line)
		if code != cli.ExitOK || !strings.Contains(out, "its key is saved in "+x.login) ||
			strings.Contains(out+stderr, session.KeyPrefix) {
			t.Fatalf("%s: got exit code %d, %s%s", line, code, out, stderr)
		}
		x.must("whoami")
	}
	other := issuedKey(t, x, "session list -un bob -up "+password+" -us")
	_, stderr, code := x.run("session rotate --session-key " + other)
	next := strings.TrimSpace(stderr)
	if _, err := session.ParseKey(next); code != cli.ExitOK || err != nil || next == other {
		t.Fatalf("got exit code %d and %q", code, stderr)
	}
	x.must("whoami -us " + next)
	x.must("whoami")
	x.stdin = "wrong"
	if _, stderr, code := x.run("session reauthenticate --password-file -"); code != cli.ExitUnauthenticated ||
		strings.Contains(stderr, "hydrastore login") {
		t.Errorf("a wrong password: got exit code %d and %s", code, stderr)
	}
}

func TestLogout_DeletesOnlyMatchingKey(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	other := issuedKey(t, x, "session list -un bob -up "+password+" -us")
	x.must("logout -us " + other)
	x.must("whoami")
	x.must("logout")
	if _, err := os.Stat(x.login); !os.IsNotExist(err) {
		t.Errorf("the file is still there: %v", err)
	}
	if _, _, code := x.run("whoami"); code != cli.ExitUnauthenticated {
		t.Errorf("after logout: got exit code %d, want 3", code)
	}
}

// issuedKey runs a command line with -us and returns the key, which must be the only line on standard error.
func issuedKey(t *testing.T, x *terminal, line string) string {
	t.Helper()
	stdout, stderr, code := x.run(line)
	if code != cli.ExitOK || !regexp.MustCompile(`^[0-9a-f]{32}\n$`).MatchString(stderr) {
		t.Fatalf("%s: got exit code %d and %q on standard error, want a key alone", line, code, stderr)
	}
	if strings.Contains(stdout, strings.TrimSpace(stderr)) {
		t.Errorf("%s: the key is on standard output", line)
	}
	return strings.TrimSpace(stderr)
}

func TestLogin_TemporarySessionIsLoggedOut(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.must("whoami -un ada -up " + password)
	x.wantRequests(`POST /v1/sessions {"password":"correct-horse","user":"ada"}; DELETE /v1/session`)
	unknown := session.ID{15: 2}.String()
	if _, _, code := x.run("session show " + unknown + " -un ada -up " + password); code != cli.ExitFailure {
		t.Errorf("a session that does not exist: got exit code %d, want 1", code)
	}
	x.wantSessions(0)
}

func TestIssueKey_WorksWithoutSavedLogin(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	key := issuedKey(t, x, "login -un ada -up "+password+" -us")
	if _, err := os.Stat(x.login); !os.IsNotExist(err) {
		t.Errorf("the login was also saved: %v", err)
	}
	x.must("whoami -us " + key)
	x.environ = append(x.environ, "HYDRASTORE_SESSION_KEY="+key)
	x.must("whoami")
}

func TestConnect_FailsOverToNextAddress(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	alive := strings.TrimPrefix(x.environ[0], "HYDRASTORE_ADDRESS=")
	x.must("whoami -un ada -up " + password + " --address 127.0.0.1:1," + alive)
}

func TestHealth_NotReady(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.node.SetReady(session.Errorf(session.CodeUnavailable, "the node is starting"))
	if _, stderr, code := x.run("health"); code != cli.ExitUnavailable ||
		!strings.Contains(stderr, "the node is starting") ||
		strings.Count(stderr, "\n") != 1 {
		t.Errorf("got exit code %d and %q, want 4 and one line", code, stderr)
	}
}

// The hint to log in would be confusing after a failed login.
func TestLogin_WrongPasswordHasNoHint(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	for _, line := range []string{"login ada --password wrong", "whoami -un ada -up wrong"} {
		if _, stderr, code := x.run(line); code != cli.ExitUnauthenticated || strings.Contains(stderr, "Log in with") {
			t.Errorf("%s: got exit code %d: %s", line, code, stderr)
		}
	}
	if _, stderr, _ := x.run("whoami"); !strings.Contains(stderr, "Log in with: hydrastore login NAME") {
		t.Errorf("without a login: got %s", stderr)
	}
}

// Non-admins see their own sessions without --of-user.
func TestSessionList_NonAdmin(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	own, other := x.addSession("bob"), x.addSession("eve")
	x.must("login bob --password " + password)
	if got := x.must("session list"); !strings.Contains(got, own) || strings.Contains(got, other) {
		t.Errorf("want the sessions of bob alone:\n%s", got)
	}
}

func TestRevoke_ExplainsAnUnqualifiedUserWithoutSessions(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	one, _ := startCluster(t, nil)
	stdout, stderr, code := x.run("session revoke --of-user bob" + socketOf(one))
	if code != 0 || !strings.Contains(stdout, "0 sessions revoked") || !strings.Contains(stderr, "shop/bob") {
		t.Errorf("got %d %q %q, want a hint at the names of application users", code, stdout, stderr)
	}
}
