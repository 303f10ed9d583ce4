package e2e_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// auditLine holds the fields of an audit record that these tests use.
type auditLine struct {
	Event     string
	Index     uint64
	Position  int
	SessionID string `json:"session_id"`
	User      string
}

// withAudit enables the audit log on every node.
func withAudit(_ int, settings fields) {
	dir, _ := settings["node"].(fields)["data_dir"].(string)
	settings["audit"] = fields{"file": filepath.Join(dir, "audit.log")}
}

func (s *server) auditFile() string { return filepath.Join(s.dir, "audit.log") }

// rotateAudit renames the audit file, as logrotate does, and sends SIGHUP.
func (s *server) rotateAudit(to string) {
	s.t.Helper()
	if err := os.Rename(s.auditFile(), filepath.Join(s.dir, to)); err != nil {
		s.t.Fatal(err)
	}
	if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		s.t.Fatal(err)
	}
	testutil.Eventually(s.t, s.name+" to open the audit file again", func() error {
		_, err := os.Stat(s.auditFile())
		return err
	})
}

// auditText returns a node's audit log, including rotated files.
func (s *server) auditText() []byte {
	s.t.Helper()
	files, err := filepath.Glob(filepath.Join(s.dir, "audit.log.*")) // sorted by name
	if err != nil {
		s.t.Fatal(err)
	}
	var text []byte
	for _, name := range append(files, s.auditFile()) {
		part, err := os.ReadFile(name)
		if err != nil {
			s.t.Fatal(err)
		}
		text = append(text, part...)
	}
	return text
}

// Each node is killed in turn under load while the others rotate their audit files. Afterwards the three audit logs are
// identical and contain each acknowledged session once.
func TestAudit_SurvivesKillsAndRotation(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withAudit)
	admin := c.admin()
	service := c.service(admin)
	down := newOutages(3)
	l := startLoad(
		t,
		loadOptions{service: service, targets: c.apis(), clients: 16, pause: 10 * time.Millisecond, down: down},
	)
	want := map[string]bool{}
	for i, s := range c.nodes {
		l.await(300)
		down.begin(i)
		s.kill()
		c.nodes[(i+1)%3].rotateAudit(fmt.Sprintf("audit.log.%d", i))
		for range 5 {
			a := c.must((i+2)%3, http.StatusCreated, trustedLogin(service, "audited", nil))
			want[a.body.ID] = true
		}
		s.start()
		s.awaitReady()
		down.end(i)
	}
	l.await(100)
	l.report()
	l.verify(c, admin)
	last := c.must(0, http.StatusCreated, trustedLogin(service, "audited", nil)).body.ID
	var first []byte
	for _, s := range c.nodes {
		testutil.Eventually(t, s.name+" to write the last line", func() error {
			if !bytes.Contains(s.auditText(), []byte(last)) {
				return fmt.Errorf("it is not there")
			}
			return nil
		})
		s.terminate()
		text := dropTornLines(s.auditText())
		if first == nil {
			first = text
		}
		if n := min(len(text), len(first)); !bytes.Equal(text[:n], first[:n]) {
			t.Errorf(
				"the audit logs of %s and %s differ from line %q",
				s.name,
				c.nodes[0].name,
				differs(text, first),
			)
		}
		checkAudit(t, s.name, text, want)
	}
}

// dropTornLines removes lines that a kill truncated. After its restart, the node writes such a line again in full,
// directly after it.
func dropTornLines(text []byte) (out []byte) {
	for line := range bytes.Lines(text) {
		out = append(out, line...)
		cut, next := bytes.TrimSuffix(line, []byte("\n")), text[len(line):]
		text = next
		if !json.Valid(cut) && bytes.HasPrefix(next, cut) {
			out = out[:len(out)-len(line)]
		}
	}
	return out
}

func TestDropTornLines(t *testing.T) {
	t.Parallel()
	const whole = "{\"a\":1}\n{\"b\":2}\n"
	for _, text := range []string{whole, "{\"a\":1}\n{\"b\n{\"b\":2}\n", "{\n" + whole} {
		if got := string(dropTornLines([]byte(text))); got != whole {
			t.Errorf("of %q %q is left", text, got)
		}
	}
	if text := "{\"b\n{\"c\":2}\n"; string(dropTornLines([]byte(text))) != text {
		t.Errorf("%q lost a line that was not rewritten", text)
	}
}

// checkAudit checks that the lines are complete, ordered and unique, and include all the given sessions.
func checkAudit(t *testing.T, name string, text []byte, want map[string]bool) {
	t.Helper()
	var before auditLine
	before.Position = -1
	seen := map[string]int{}
	for line := range bytes.Lines(text) {
		var l auditLine
		if err := json.Unmarshal(line, &l); err != nil {
			t.Errorf("%s: line %q: %v", name, line, err)
			continue
		}
		outOfOrder := l.Index < before.Index || (l.Index == before.Index && l.Position <= before.Position)
		if outOfOrder || l.Event == "gap" {
			t.Errorf("%s: after %+v comes %+v", name, before, l)
		}
		before = l
		if l.Event == "login" {
			seen[l.SessionID]++
		}
	}
	for id := range want {
		if seen[id] != 1 {
			t.Errorf("%s: the login of session %s appears %d times", name, id, seen[id])
		}
	}
}

func differs(a, b []byte) string {
	x, y := strings.Split(string(a), "\n"), strings.Split(string(b), "\n")
	for i := range min(len(x), len(y)) {
		if x[i] != y[i] {
			return x[i]
		}
	}
	return ""
}
