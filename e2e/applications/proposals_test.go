//go:build integration

package applications_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// These stacks have no built-in profile. Over Redis, app check proposes the settings, and over Hydrastore app show.
func TestProposals_MakeUsersKnownAndARevokeHolds(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 1)
	for _, c := range []struct {
		loginStack
		wantNote bool // on sessions without a TTL
	}{
		{loginStack{
			id: "authjs", command: shared(node, "node/authjs"),
			login: "GET /auth/csrf | POST /auth/signin/email csrfToken=$csrfToken&email=ann@example.com | GET /link",
		}, true},
		{loginStack{id: "hapi", command: shared(node, "node/hapi"), write: changeRequest}, false},
	} {
		t.Run(c.id, func(t *testing.T) {
			t.Parallel()
			checked := c.checkOverRedis(t)

			d, a := c.deploy(t, nodes.add(t, c.id)[0]), &application{nodes, c.id}
			d.mustLogIn(d.site.browser(t), "before the command")
			command := lastLine(nodes.operate(t, "app", "show", c.id))
			if want := strings.Replace(lastLine(checked), "add NAME", "set "+c.id, 1); command != want {
				t.Errorf("app show proposes %q, and app check %q", command, want)
			}
			shell(t, command+" --socket "+filepath.Join(nodes.nodes[0].dir, "operator.sock"))

			users := slices.DeleteFunc(a.sessionUsers(t), func(user string) bool { return user == "" })
			if len(users) != 1 {
				t.Fatalf("after %s: got the users %q, want the one who had logged in", command, users)
			}
			for _, report := range []string{checked, nodes.operate(t, "app", "show", c.id)} {
				if strings.Contains(report, "hydrastore policy set application --idle-timeout") != c.wantNote {
					t.Errorf("a note on sessions without a TTL: want %t in\n%s", c.wantNote, report)
				}
			}
			if got := d.revokeUnderLoad(3, func() { a.revoke(t, users[0]) }); *got != (revokeResult{}) {
				t.Errorf("3 revokes: got %+v, want none", *got)
			}
		})
	}
}

// checkOverRedis logs a user in over Redis, and returns the output of app check.
func (s loginStack) checkOverRedis(t *testing.T) string {
	t.Helper()
	url, file := plainRedis(t)[0], filepath.Join(t.TempDir(), "old.url")
	if err := os.WriteFile(file, []byte(url), 0o600); err != nil {
		t.Fatal(err)
	}
	d := s.deploy(t, url)
	d.mustLogIn(d.site.browser(t), "over Redis")
	return shell(t, "hydrastore app check --from-file "+file)
}

// shell runs a command line as an operator would paste it, and returns its standard output.
func shell(t *testing.T, line string) string {
	t.Helper()
	path, err := hydrastore()
	if err != nil {
		t.Fatal(err)
	}
	command := exec.Command("sh", "-c", `hydrastore() { "$0" "$@"; }; `+line, path)
	var problem strings.Builder
	command.Stderr = &problem
	text, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", line, err, text, &problem)
	}
	return string(text)
}

func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}
