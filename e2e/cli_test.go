package e2e_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// operator simulates an operator's shell: a HOME with the saved login, and a cluster's addresses.
type operator struct {
	t       *testing.T
	dir     string
	environ []string
}

// runLine runs a command line, checks its exit code and returns its standard output.
func (o *operator) runLine(want int, line, stdin string) string {
	o.t.Helper()
	got := command{args: words(line), environ: o.environ, stdin: stdin, dir: o.dir}.run(o.t)
	if got.code != want {
		o.t.Fatalf("hydrastore %s: exit code %d, want %d\n%s%s", line, got.code, want, got.stdout, got.stderr)
	}
	return got.stdout
}

// runJSON runs a command line with -o json and decodes the output.
func (o *operator) runJSON(line string, into any) {
	o.t.Helper()
	text := o.runLine(0, line+" -o json", "")
	if err := json.Unmarshal([]byte(text), into); err != nil {
		o.t.Fatalf("hydrastore %s -o json: %v\n%s", line, err, text)
	}
}

// Uses the real binary to log in, create users, list and revoke sessions, transfer leadership, remove a dead server,
// and recover a lost password through the node's socket.
func TestCLI_OperatorWorkflow(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, nil)
	o := &operator{t: t, dir: t.TempDir(), environ: []string{"HYDRASTORE_ADDRESS=" + strings.Join(c.apis(), ",")}}

	o.runLine(3, "whoami", "")
	o.runLine(3, "login admin --password-file -", "not the password\n")
	o.runLine(0, "login admin --password-file -", adminPassword+"\n")
	var me body
	o.runJSON("whoami", &me)
	if me.User != adminName {
		t.Errorf("whoami printed %+v", me)
	}
	o.runLine(0, "user add ada --new-password-file -", userPassword+"\n")
	o.runLine(1, "user add ada --new-password-file -", userPassword+"\n") // already exists
	ada := c.must(1, http.StatusCreated, logIn("ada", userPassword)).body
	var shown body
	o.runJSON("session show "+ada.ID, &shown)
	if shown.User != "ada" {
		t.Errorf("session show printed %+v", shown)
	}
	o.runLine(0, "session revoke "+ada.ID, "")
	c.must(2, http.StatusUnauthorized, check(ada.Key))
	o.runLine(0, "policy set short --create --idle-timeout 90s", "")
	o.runLine(0, "logout", "")
	o.runLine(3, "user list", "")

	c.lostPassword(o)
	c.deadServer(o)
}

// lostPassword resets the admin's password through a node's socket.
func (c *cluster) lostPassword(o *operator) {
	c.t.Helper()
	const next = "Pepper-6-silent-harbor"
	socket := filepath.Join(c.nodes[0].dir, "operator.sock")
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o600 {
		c.t.Errorf("the operator's socket: %v, %v; want mode 0600", info, err)
	}
	with := *o
	with.environ = nil
	with.runLine(0, "user passwd admin --new-password-file - --socket "+socket, next+"\n")
	o.runLine(3, "login admin --password-file -", adminPassword+"\n")
	o.runLine(0, "login admin --password-file -", next+"\n")
}

// deadServer transfers leadership and checks that commands work with one node down.
func (c *cluster) deadServer(o *operator) {
	c.t.Helper()
	o.runLine(0, "cluster transfer", "")
	c.nodes[0].kill()
	o.runLine(0, "whoami", "")
	o.runLine(4, "health --address "+c.nodes[0].api, "")
	o.runLine(0, "health --address "+c.nodes[1].api, "")
	o.runLine(0, "cluster remove n1", "")
	var status body
	o.runJSON("cluster members", &status)
	if len(status.Members) != 2 {
		c.t.Errorf("members after a removal: %+v", status.Members)
	}
}
