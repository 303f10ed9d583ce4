package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/session"
)

const (
	id1 = "00000000000000000000000004" // of someSession(1)
	id2 = "00000000000000000000000008"
)

// TestCommands runs every command as a logged-in admin and checks the output and the calls that reach the cluster.
func TestCommands(t *testing.T) {
	t.Parallel()
	if got := (session.ID{15: 1}).String(); got != id1 {
		t.Fatalf("the id in these tests is %s, should be %s", id1, got)
	}
	current := filepath.Join(t.TempDir(), "current")
	if err := os.WriteFile(current, []byte("the-first-one\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cases := []struct {
		line, stdin string
		out         []string // substrings of standard output
		calls       string   // calls that the cluster records
	}{
		{
			line: "whoami",
			out:  []string{"user          ada", "roles         admin", "expires       2027-01-15 08:31:00Z", `{"cart":[1]}`},
		},
		{line: "whoami", out: []string{"auth time     2027-01-15 08:00:00Z by password"}},
		{
			line: "whoami -o json",
			out: []string{
				`"auth_time": "2027-01-15T08:00:00.000Z"`,
				`"rotate": false`,
				`"user": "ada"`,
				`"idle_timeout_s": 1800`,
				`"expires_at": "2027-01-15T08:31:00.000Z"`,
			},
		},
		{
			line:  "session list",
			out:   []string{"ID ", id1, "192.0.2.7", "bob\uFFFD[2J"},
			calls: "list {User: UserPrefix: ClientAddress:invalid IP Policy: IdleLongerThan:0s Permanent:false Application:}",
		},
		{line: "session list --of-user shop/42 --application shop", calls: "list {User:shop/42 UserPrefix: " +
			"ClientAddress:invalid IP Policy: IdleLongerThan:0s Permanent:false Application:shop}"},
		{
			line: "app add shop --session-pattern a,b:{id} --session-pattern c:{id} --policy web " +
				"--user-field passport.user --realm customers --max-memory 5GiB --eviction volatile-ttl --scripts=false",
			out:   []string{"redis://shop:hs_", "@127.0.0.1:8703\n"},
			calls: "make {shop [a,b:{id} c:{id}] web passport.user customers} 5368709120 volatile-ttl scripts=false",
		},
		{
			line:  "app add shop -o json",
			out:   []string{`"address": "redis://shop:hs_`, `"key": "hs_`},
			calls: "make {shop []   } 0 anonymous scripts=true",
		},
		{
			line:  "app set shop --realm customers",
			out:   []string{"application shop updated"},
			calls: "change {shop [s:{id}] application  customers} 67108864 noeviction scripts=false",
		},
		{
			line:  "app set shop --session-pattern= --max-memory 0 --eviction anonymous --scripts",
			calls: "change {shop [] application  } 0 anonymous scripts=true",
		},
		{line: "app list", out: []string{"PLAIN KEYS  MEMORY", "2         7           3.0 MiB of 48 MiB  5"}},
		{line: "app show shop", out: []string{
			"session patterns  s:{id}", "scripts           false", "max memory        64 MiB", "3.0 MiB of 48 MiB",
			"plain keys        7", "unsupported_command xadd (5 times, last 2023-11-14 22:13:20Z)",
		}},
		{line: "app show shop -o json", out: []string{
			`"s:{id}"`, `"sessions": 2`, `"quota_bytes": 50331648`, `"detail": "xadd"`, `"eviction": "noeviction"`,
		}},
		{line: "app key shop", out: []string{"redis://shop:hs_"}, calls: "another key for shop"},
		{line: "app delete shop", out: []string{"application shop deleted; 2 sessions revoked"}, calls: "remove shop"},
		{line: "session list --limit 2", out: []string{"only the first 2; --limit 0 shows all"}},
		{
			line: "session list -o json --of-user ada --client-ip 192.0.2.7 --policy web --idle-longer-than 10m",
			out:  []string{`"items": [`, `"next_cursor": null`},
			calls: "list {User:ada UserPrefix: ClientAddress:192.0.2.7 Policy:web IdleLongerThan:10m0s " +
				"Permanent:false Application:}",
		},
		{
			line: "session delegate --label backup --idle-timeout 1h", out: []string{"hs_"},
			calls: "delegate backup idle=1h0m0s",
		},
		{
			line: "session delegate --label backup -o json", out: []string{`"key": "hs_`, `"parent_id": "`, `"label": "backup"`},
			calls: "delegate backup",
		},
		{line: "session show " + id1, out: []string{"user          ada"}},
		{
			line:  "session revoke " + id1 + " " + id2,
			out:   []string{"2 sessions revoked"},
			calls: "revoke " + id1 + "; revoke " + id2,
		},
		{line: "session revoke --of-user bob", out: []string{"3 sessions revoked"}, calls: "revoke where user=bob policy="},
		{line: "session revoke --all -o json", out: []string{`"revoked": 3`}, calls: "revoke where user= policy="},
		{
			line:  "user add eve --role service,user --policy web --new-password-file -",
			stdin: "long-enough\n",
			out:   []string{"user eve created with roles service,user"},
			calls: `add eve [service user] [web] password="long-enough"`,
		},
		{line: "user add eve --no-password", out: []string{"user eve created"}, calls: `add eve [user] [] password=""`},
		{
			line:  "user passwd eve --new-password-file -",
			stdin: "long-enough",
			out:   []string{"password of eve updated"},
			calls: "update eve password=long-enough",
		},
		{
			line:  "user passwd --current-password-file " + current + " --new-password-file -",
			stdin: "long-enough",
			out:   []string{"your password was updated"},
			calls: "update ada password=long-enough instead of the-first-one",
		},
		{line: "user add eve --no-password --md5-login", calls: `add eve [user] [] password="" md5_login`},
		{
			line:  "user set eve --policy web,default --role user --md5-login",
			out:   []string{"user eve updated"},
			calls: "update eve roles=[user] policies=[web default] md5_login=true",
		},
		{line: "user add eve --no-password --group a,b --email e@x", calls: `add eve [user] [] password="" {e@x [a b]}`},
		{line: "user set eve --group a,b", calls: "update eve groups=[a b]"},
		{line: "user set eve --group= --email=", calls: "update eve groups=[] email="},
		{line: "user set eve --md5-login=false", calls: "update eve md5_login=false"},
		{line: "session list --search ad", calls: "list {User: UserPrefix:ad ClientAddress:invalid IP Policy: " +
			"IdleLongerThan:0s Permanent:false Application:}"},
		{line: "user history ada", out: []string{"2027-01-15 08:00:00Z", "logged in"}},
		{line: "user history ada -o json", out: []string{`"event": "login"`, `"message": "logged in"`}},
		{line: "cluster activity", out: []string{"2026-03-01 09:40:00Z  7       1              9", "idle 2, logout 2"}},
		{line: "cluster activity -o json", out: []string{`"logins": 3`}},
		{line: "policy set web --idle-timeout 5m --dry-run", out: []string{
			"idle timeout              5m",
			"Nothing was changed. Of 7 sessions, 2 would expire immediately and 4 would expire earlier."}},
		{line: "policy set web --dry-run -o json", out: []string{`"expire_now": 2`}},
		{line: "user list", out: []string{"USER", "ada   user   default   enabled  set"}},
		{line: "user show eve", out: []string{"disabled"}},
		{line: "user rename eve Eva", out: []string{"user eve renamed to"}, calls: "update eve user=Eva"},
		{line: "user unlock eve", out: []string{"failed logins cleared for eve"}, calls: "unlock eveinvalid IP"},
		{
			line:  "user unlock --client-ip 192.0.2.1",
			out:   []string{"no failed logins recorded for 192.0.2.1"},
			calls: "unlock 192.0.2.1",
		},
		{line: "user disable eve", out: []string{"user eve disabled"}, calls: "update eve disabled=true"},
		{line: "user enable eve", out: []string{"user eve enabled"}, calls: "update eve disabled=false"},
		{line: "user delete eve bob", out: []string{"2 users deleted"}, calls: "delete eve; delete bob"},
		{line: "policy list", out: []string{"default  30m           12h                none                56.25s"}},
		{
			line:  "session list --permanent",
			calls: "list {User: UserPrefix: ClientAddress:invalid IP Policy: IdleLongerThan:0s Permanent:true Application:}",
		},
		{
			line:  "user passwd eve --revoke-permanent --new-password-file -",
			stdin: "long-enough",
			calls: "update eve password=long-enough revoke_permanent",
		},
		{
			line: "policy show default",
			out:  []string{"idle timeout              30m", "bind address              off", "allow permanent           false"},
		},
		{
			line: "policy set default --inactivity-timeout 1h --no-tickle=true --bind-address strict " +
				"--allow-permanent=false --allow-longer-idle=true",
			calls: "patch default inactivity=1h0m0s,no_tickle=true,bind=strict,permanent=false,longer_idle=true",
		},
		{line: "policy show default -o json", out: []string{`"touch_window_s": -1`, `"effective_touch_window_s": 56.25`}},
		{line: "policy set default --idle-timeout 15m", out: []string{"changed"}, calls: "patch default idle=15m0s"},
		{
			line: "policy presets",
			out:  []string{"netx               30m           none               1h                  1s", "high-value"},
		},
		{line: "policy presets -o json", out: []string{`"inactivity_timeout_s": 3600`}},
		{
			line: "policy set default --preset high-value --idle-timeout 4m",
			calls: "patch default " +
				"idle=4m0s,absolute=4h0m0s,window=-1ns,inactivity=0s,grace=30s,no_tickle=false,bind=log," +
				"permanent=false,longer_idle=false,attributes=shared,keys=native," +
				"per_user=0,per_address=0,max=0,on_limit=reject,single=false,count_permanent=false",
		},
		{line: "policy set web --create --touch-window auto", out: []string{"web", "created"}, calls: "put web window=-1ns"},
		{line: "policy set default --absolute-lifetime none", calls: "patch default absolute=0s"},
		{
			line: "policy set default --max-sessions-per-user 5 --max-sessions-per-address none --max-sessions 1000 " +
				"--on-limit evict_idle --single-session=true --count-permanent=true",
			calls: "patch default per_user=5,per_address=0,max=1000,on_limit=evict_idle,single=true,count_permanent=true",
		},
		{line: "limits show", out: []string{"MAX SESSIONS  ON LIMIT", "any           reject"}},
		{
			line:  "limits set --max-sessions 100 --on-limit evict_oldest",
			out:   []string{"100           evict_oldest", "changed"},
			calls: "limits max=100 on_limit=evict_oldest",
		},
		{
			line:  "limits set --max-sessions none -o json",
			out:   []string{`"max_sessions": 0`, `"on_limit": "reject"`, `"version": 9`},
			calls: "limits max=0 on_limit=reject",
		},
		{line: "policy set default --rotate-grace 10s", calls: "patch default grace=10s"},
		{line: "policy set default --rotate-grace none", calls: "patch default grace=0s"},
		{line: "policy set default --attributes local", calls: "patch default attributes=local"},
		{line: "policy set default --key-format hex32", calls: "patch default keys=hex32"},
		{line: "policy show default", out: []string{"key format                native"}},
		{line: "policy delete web", out: []string{"policy web deleted"}, calls: "delete policy web"},
		{
			line: "cluster members",
			out: []string{
				"one   a1  leader    healthy  alive    0",
				"two   b2  follower  FAILING  suspect  -    20ms",
				"leader one, term 3, index 40, 2 sessions\nThe cluster keeps working if 1 more server fails.",
			},
		},
		{line: "cluster members -o json", out: []string{`"leader_id": "a1"`, `"lag": null`, `"last_contact_s": 0.02`}},
		{line: "cluster add four:8701", out: []string{"four:8701 invited"}, calls: "add member four:8701"},
		{line: "cluster remove two", out: []string{"two removed"}, calls: "remove b2"},
		{line: "cluster remove b2", calls: "remove b2"},
		{line: "cluster transfer", out: []string{"leadership transferred to another server"}, calls: `transfer to ""`},
		{line: "cluster transfer two -o json", out: []string{`"done": true`}, calls: `transfer to "b2"`},
		{
			line:  "cluster reseal",
			out:   []string{"5 values resealed, 0 remaining"},
			calls: `reseal from ""; reseal from "c1"`,
		},
		{
			line:  "cluster reseal -o json",
			out:   []string{`"resealed": 5`, `"left": 0`},
			calls: `reseal from ""; reseal from "c1"`,
		},
		{line: "logout", out: []string{"logged out"}, calls: "logout"},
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
			x := newTerminal(t)
			x.stdin = password
			x.must("login ada --password-file -")
			x.stdin = c.stdin
			stdout := x.must(c.line)
			for _, want := range c.out {
				if !strings.Contains(stdout, want) {
					t.Errorf("got:\n%s\nwant in it: %q", stdout, want)
				}
			}
			if got := x.fake.changes(); c.calls != "" && got != "login ada ; "+c.calls {
				t.Errorf("calls: %s\nwant: login ada ; %s", got, c.calls)
			}
			if strings.Contains(stdout, "sealed-secret") {
				t.Errorf("a sealed attribute is printed:\n%s", stdout)
			}
			if strings.Contains(c.line, "-o json") && !json.Valid([]byte(stdout)) {
				t.Errorf("invalid JSON:\n%s", stdout)
			}
		})
	}
}

func TestPolicySet_TypoCreatesNothing(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.stdin = password
	x.must("login ada --password-file -")
	_, stderr, code := x.run("policy set defualt --idle-timeout 5m")
	if want := `policy "defualt" not found (existing: default); add --create to create it`; code != cli.ExitFailure ||
		!strings.Contains(stderr, want) {
		t.Errorf("exit code %d and %q, want %q", code, stderr, want)
	}
	if got := x.fake.changes(); got != "login ada " {
		t.Errorf("calls: %s", got)
	}
}

// A script with an empty variable must not revoke all sessions.
func TestSessionRevoke_RejectsEmptyFilter(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.stdin = password
	x.must("login ada --password-file -")
	for _, name := range []string{"--of-user", "--search", "--client-ip", "--application"} {
		_, stderr, code := x.run("session revoke --policy web " + name + "=")
		if want := name + " is empty"; code != cli.ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("exit code %d and %q, want %q", code, stderr, want)
		}
	}
	if got := x.fake.changes(); got != "login ada " {
		t.Errorf("calls: %s", got)
	}
}

// If the remaining count is unknown, the output explains how to find out.
func TestClusterReseal_UnknownRemainder(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.stdin = password
	x.must("login ada --password-file -")
	x.fake.uncounted = true
	if got := x.must("cluster reseal"); !strings.Contains(got, "3 values resealed. The remaining count is unknown") ||
		strings.Contains(got, " remaining\n") {
		t.Errorf("got %q", got)
	}
	if got := x.must("cluster reseal -o json"); !strings.Contains(got, `"resealed": 3`) ||
		!strings.Contains(got, `"left": null`) {
		t.Errorf("got %q", got)
	}
	x.fake.resealed = true
	if got := x.must("cluster reseal"); got != "0 values resealed\n" {
		t.Errorf("got %q", got)
	}
}

// A login can request per-session timeouts.
func TestLogin_TimeoutFlags(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"--permanent --policy app": "login ada app permanent", "--idle-timeout 90s": "login ada  idle=1m30s",
		"--idle-timeout none": "login ada  idle=0s",
	} {
		x := newTerminal(t)
		x.stdin = password
		x.must("login ada --password-file - " + line)
		if got := x.fake.changes(); got != want {
			t.Errorf("%s: got calls %q, want %q", line, got, want)
		}
	}
	x := newTerminal(t)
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
			want: "missing subcommand: hydrastore session delegate|list|reauthenticate|revoke|rotate|show",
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
		{line: "whoami --ca-file /none", code: cli.ExitUsage, want: "--ca-file: open /none"},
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
			x := newTerminal(t)
			x.stdin = password
			x.must("login ada --password-file -")
			x.fake.mu.Lock()
			x.fake.failure = session.Errorf(code, "so it is")
			x.fake.mu.Unlock()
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
	x.stdin = password
	x.must("login ada --password-file -")
	for _, line := range []string{"session revoke " + id1 + " nonsense", "session revoke",
		"session revoke --all --of-user bob", "session revoke --client-ip here"} {
		if _, stderr, code := x.run(line); code != cli.ExitUsage {
			t.Errorf("%s: got exit code %d, want 2: %s", line, code, stderr)
		}
	}
	if got := x.fake.changes(); got != "login ada " {
		t.Errorf("calls: %s; want only the login", got)
	}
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
	if got := x.fake.changes(); got != "login Ada web" {
		t.Errorf("calls: %s", got)
	}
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
	x.stdin = password
	x.must("login ada --password-file -")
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
	x.stdin = password
	x.must("login ada --password-file -")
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
	if got := x.fake.changes(); got != "login ada ; logout" {
		t.Errorf("calls: %s; want login and logout", got)
	}
	if _, _, code := x.run("session show " + id2 + " -un ada -up " + password); code != cli.ExitFailure {
		t.Errorf("a session that does not exist: got exit code %d, want 1", code)
	}
	if n := len(x.fake.sessions); n != 0 {
		t.Errorf("%d sessions were left alive", n)
	}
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
	x.fake.failure = session.Errorf(session.CodeUnavailable, "the node is starting")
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
	x.stdin = password
	x.must("login ada --password-file -")
	x.fake.mu.Lock()
	x.fake.nonAdmin = true
	x.fake.mu.Unlock()
	x.must("session list")
	if calls := x.fake.changes(); !strings.Contains(calls, "list {User:ada ") {
		t.Errorf("requested %s, want the sessions of ada", calls)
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
