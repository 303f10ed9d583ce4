package cli_test

import (
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestUserLink_PrintsOnlyTheLink(t *testing.T) {
	t.Parallel()
	node := newNode(t, nodetest.Options{Passphrase: "a test passphrase"})
	x := newTerminalFor(t, node, node)
	x.logIn()
	for line, want := range map[string]session.SetupSteps{
		"user add ann --link":           {Password: true},
		"user link bob --new-password":  {Password: true},
		"user link eve --second-factor": {SecondFactor: true},
	} {
		stdout, stderr, _ := x.run(line)
		link, err := url.Parse(strings.TrimSuffix(stdout, "\n"))
		check(t, err)
		token := contract.SetupToken{User: link.Query().Get("user"), Token: link.Query().Get("link")}
		if got, err := node.CheckSetupLink(t.Context(), token); err != nil || got != want {
			t.Errorf("%s: printed %q and %q, which allows %+v, %v; want %+v", line, stdout, stderr, got, err, want)
		}
	}
	if _, _, code := x.run("user link bob"); code != cli.ExitUsage {
		t.Errorf("without a step: got the exit code %d", code)
	}
}

func TestUserHistory_ShowsLinkAndSecondFactor(t *testing.T) {
	t.Parallel()
	node := newNode(t, nodetest.Options{
		Passphrase: "a test passphrase", AuditFile: filepath.Join(t.TempDir(), "audit.log"),
	})
	x := newTerminalFor(t, node, node)
	nodetest.EnrollTOTP(t, node, "bob", password)
	x.logIn()
	history := x.must("user history bob")
	for _, want := range []string{"setup link issued for: second factor", "with a password and a second factor"} {
		if !strings.Contains(history, want) {
			t.Errorf("want %q in:\n%s", want, history)
		}
	}
}

func TestAdminChange_AfterOldLoginSaysWhatToDo(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	check(t, x.node.Log.Advance(contract.RecentLogin+time.Second))
	_, stderr, code := x.run("user disable bob")
	if code != cli.ExitUnauthenticated || !strings.Contains(stderr, "hydrastore login") {
		t.Errorf("got the exit code %d and %q", code, stderr)
	}
	x.logIn()
	x.must("user disable bob")
}

func TestUserDisable_WarnsThatApplicationLosesItsKey(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	x.logIn()
	x.must("app add blog")
	for user, wantWarning := range map[string]bool{"blog": true, "bob": false} {
		_, stderr, code := x.run("user disable " + user)
		if code != 0 || strings.Contains(stderr, "hydrastore app key") != wantWarning {
			t.Errorf("%s: got the exit code %d and %q, want a warning: %v", user, code, stderr, wantWarning)
		}
	}
}
