//go:build integration

package applications_test

import (
	"cmp"
	"encoding/json"
	"flag"
	"slices"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"
)

var allLogins = flag.Bool("all-logins", false, "also run the applications that scripts/test-applications installs")

// loginResult is what one application did over one store.
type loginResult struct {
	works      bool
	profile    string // detected by Hydrastore
	recognised bool
	staleWrite string
	revoke     *revokeResult
}

// TestLogins_LogoutAndRevokeHold runs login stacks over Redis, the control, and over Hydrastore. With -all-logins and
// -update it writes the results, failures included, to docs/tested-applications.md.
func TestLogins_LogoutAndRevokeHold(t *testing.T) {
	t.Parallel()
	stacks, rounds := loginStacks(), 20
	if !*allLogins {
		stacks, rounds = slices.DeleteFunc(stacks, func(s loginStack) bool { return !s.inCI }), 3
	}
	nodes := startCluster(t, 3)
	rows := make([]string, len(stacks))
	if *allLogins && *update {
		t.Cleanup(func() { writeLoginRows(t, rows) })
	}
	for i, s := range stacks {
		t.Run(s.id, func(t *testing.T) {
			t.Parallel()
			var control, got loginResult
			t.Run("redis", func(t *testing.T) { s.overRedis(t, rounds, &control) })
			t.Run("hydrastore", func(t *testing.T) {
				urls := nodes.add(t, s.id)
				s.deploy(t, urls[i%len(urls)]).overHydrastore(&application{nodes, s.id}, rounds, &got)
			})
			rows[i] = s.row(control, got)
			t.Log(rows[i])
		})
	}
}

func (s loginStack) overRedis(t *testing.T, rounds int, r *loginResult) {
	url := plainRedis(t)[0]
	options, err := goredis.ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	redis := goredis.NewClient(options)
	defer redis.Close()
	d := s.deploy(t, url)
	b := d.visit()
	r.works = true
	r.staleWrite = d.staleWrite(b)
	if s.inCI && r.staleWrite != stateLoggedIn {
		t.Errorf("stale write: got %q; the control must show that the relay delays a session write", r.staleWrite)
	}
	r.revoke = d.revokeUnderLoad(rounds, func() { // Redis cannot find the sessions of a user
		if err := redis.FlushAll(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
	})
}

func (d *deployment) overHydrastore(a *application, rounds int, r *loginResult) {
	t, user := d.t, cmp.Or(d.user, "ann")
	b := d.visit()
	r.works = true
	users := slices.DeleteFunc(a.sessionUsers(t), func(user string) bool { return user == "" })
	r.profile, r.recognised = a.profile(t), slices.Equal(users, []string{user})
	if !r.recognised {
		t.Errorf("users of the sessions with profile %q: got %q, want only %q", r.profile, users, user)
	}
	r.staleWrite = d.staleWrite(b)
	if want := cmp.Or(d.wantStale, stateLoggedOut); r.staleWrite != want && r.staleWrite != noWrite {
		t.Errorf("stale write: got %q, want %q", r.staleWrite, want)
	}
	r.revoke = d.revokeUnderLoad(rounds, func() { a.revoke(t, user) })
	if *r.revoke != (revokeResult{}) {
		t.Errorf("%d revokes: got %+v, want none", rounds, *r.revoke)
	}
}

func (a *application) profile(t *testing.T) string {
	t.Helper()
	var shown struct{ Framework string }
	text := a.nodes.operate(t, "app", "show", a.name, "-o", "json")
	if err := json.Unmarshal([]byte(text), &shown); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return shown.Framework
}

func (s loginStack) row(control, got loginResult) string {
	reply := map[bool]string{true: "yes", false: "**no**"}
	recognised := reply[got.recognised]
	if got.profile != "" {
		recognised += ", `" + got.profile + "`"
	}
	cells := []string{
		s.name, reply[control.works] + " / " + reply[got.works], recognised,
		control.staleWrite, got.staleWrite, control.revoke.String(), got.revoke.String(),
	}
	for i := range cells {
		cells[i] = cmp.Or(cells[i], "**failed**")
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}
