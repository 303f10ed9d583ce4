package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
)

const id1 = "00000000000000000000000004"

const auditLog = `{"time":"2026-03-01T09:30:00.120Z","event":"login","index":7,"position":0,"user":"ada","session_id":"` + id1 + `","client_ip":"192.0.2.7","method":"password"}
{"time":"2026-03-01T10:00:56.371Z","event":"session_ended","index":9,"position":0,"user":"ada","session_id":"` + id1 + `","client_ip":"192.0.2.7","cause":"idle"}
{"time":"2026-03-02T08:00:00.000Z","event":"login_failed","index":12,"position":0,"user":"bob","client_ip":"192.0.2.8","reason":"wrong_password"}
`

// auditedTerminal returns a terminal configured for a node with an audit log.
func auditedTerminal(t *testing.T) (x *terminal, file string) {
	t.Helper()
	x = newTerminal(t)
	file = filepath.Join(t.TempDir(), "audit.log")
	if err := os.WriteFile(file, []byte(auditLog), 0o600); err != nil {
		t.Fatal(err)
	}
	x.environ = []string{"HYDRASTORE_AUDIT_FILE=" + file}
	return x, file
}

// The audit command finds records through file arguments or a node's configuration, and applies filters.
func TestAudit_Search(t *testing.T) {
	t.Parallel()
	x, file := auditedTerminal(t)
	for line, want := range map[string][]string{
		"audit --of-user Ada": {
			"TIME                  USER  SESSION                     CLIENT     DESCRIPTION",
			"2026-03-01 10:00:56Z  ada   " + id1 + "  192.0.2.7  logged out, because the session was not used for its idle " +
				"timeout",
		},
		"audit --client-ip 192.0.2.8 " + file:                      {"bob", "could not log in: the password was wrong"},
		"audit --session " + id1 + " --since 2026-03-01T10:00:00Z": {"logged out, because"},
		"audit --of-user ada -o json --until 2026-03-01T10:00:00Z": {`"items": [`, `"event": "login"`, `"session_id": "` + id1 + `"`},
		"audit --of-user eve": {
			"No records found. The audit log starts at 2026-03-01T09:30:00.120Z.",
		},
		"audit --event login_failed": {"bob", "could not log in"},
		"audit --limit 1":            {"bob", "only the newest 1; --limit 0 shows all"},
	} {
		out := x.must(line)
		for _, part := range want {
			if !strings.Contains(out, part) {
				t.Errorf("%s: got\n%s\nwant in it: %s", line, out, part)
			}
		}
		if both := strings.Contains(out, "ada") && strings.Contains(out, "bob"); both {
			t.Errorf("%s: got lines of others, too:\n%s", line, out)
		}
	}
	x.stdin = auditLog
	if out := x.must("audit --of-user bob -"); !strings.Contains(out, "could not log in") {
		t.Errorf("from standard input: got\n%s", out)
	}
}

// Each error message says what to do.
func TestAudit_Errors(t *testing.T) {
	t.Parallel()
	x, _ := auditedTerminal(t)
	for _, c := range []struct {
		environ, line string
		code          int
		want          string
	}{
		{"", "audit", cli.ExitUsage, "has no audit.file"},
		{"HYDRASTORE_AUDIT_FILE=-", "audit", cli.ExitUsage, "hydrastore audit -"},
		{"HYDRASTORE_AUDIT_FILE=/nowhere/audit.log", "audit", cli.ExitFailure, "run this command where the node runs"},
		{"", "audit --since yesterday x", cli.ExitUsage, "use a duration such as 24h"},
		{"", "audit --client-ip here x", cli.ExitUsage, "is not an IP address"},
		{"", "audit --session x x", cli.ExitUsage, "--session: "},
	} {
		x.environ = nil
		if c.environ != "" {
			x.environ = []string{c.environ}
		}
		if _, errs, code := x.run(c.line); code != c.code || !strings.Contains(errs, c.want) {
			t.Errorf("%s %s: got %d, %s; want %d, %s", c.environ, c.line, code, errs, c.code, c.want)
		}
	}
}
