package docs_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// longRunning matches commands that run until stopped, and captures whether they listen.
var longRunning = regexp.MustCompile(`\b(hydrastore (?:server|dev)|node \S+\.m?js|python \S+\.py runserver` +
	`|go run \./examples/go|nginx -p|redis-server|prometheus)(?:\s|$)` +
	`|\b(?:hydrastore (?:events|backup --every)|curl -N)\b`)

// password is entered at password prompts, unless hydrastore dev has printed another.
const password = "Orbit-4-cobalt-lantern"

// notRunBlocks is the number of command blocks per page that no test runs. The pages give the reasons. Do not add
// blocks that a test could run.
var notRunBlocks = map[string]int{
	"README.md":           1, // the tests themselves
	"docs/kubernetes.md":  1, // needs a registry
	"docs/performance.md": 3, // benchmarks that need an idle machine
	"docs/sizing.md":      1, // a benchmark that needs control groups
}

// TestPages runs every command of each page.
func TestPages(t *testing.T) {
	t.Parallel()
	for program := range strings.FieldsSeq("ip ss ps curl nginx node prometheus python3 redis-server ssh-keygen") {
		testutil.RequireProgram(t, program)
	}
	binary, err := testutil.BuildHydrastore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/protocols/*.md", "examples/*.md", "examples/*/*.md"} {
		more, err := filepath.Glob("../../" + pattern)
		if err != nil || len(more) == 0 {
			t.Fatalf("%s matches no page: %v", pattern, err)
		}
		paths = append(paths, more...)
	}
	var mu sync.Mutex
	ran, elsewhere, left := 0, 0, 0
	t.Cleanup(func() {
		t.Logf("%d blocks of commands ran, other tests run %d, nothing runs %d", ran, elsewhere, left)
	})
	for _, path := range paths {
		name := strings.TrimPrefix(path, "../../")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &reader{t: t, path: path, binary: binary, seen: outputMatcher{got: map[string]string{}}}
			r.read()
			if r.left != notRunBlocks[name] {
				t.Errorf("%d blocks are marked as not run, but notRunBlocks has %d", r.left, notRunBlocks[name])
			}
			mu.Lock()
			defer mu.Unlock()
			ran, elsewhere, left = ran+r.ran, elsewhere+r.elsewhere, left+r.left
		})
	}
}

// reader executes a page.
type reader struct {
	t            *testing.T
	path, binary string
	shell        *shell // nil until it is needed
	seen         outputMatcher
	servers      []server
	started      bool     // a server was started since all were last ready
	awaited      []func() // checks of server output, which may appear only after later commands

	ran, elsewhere, left int // block counts
}

// server is a long-running command.
type server struct {
	job     string // its process group
	listens bool
	output  string // a file
}

func (r *reader) read() {
	blocks := readPage(r.t, r.path)
	var b block
	for _, b = range blocks {
		switch {
		case b.stop:
			r.stopServers(b)
		case b.runBy != "":
			r.checkOther(b, blocks)
			r.elsewhere++
		case b.notRun != "":
			r.t.Logf("line %d is not run: %s", b.line, b.notRun)
			r.left++
		case b.language == "":
			r.t.Errorf("line %d: declare the block's kind, such as ```sh, ```console or ```text", b.line)
		case b.file != "":
			r.must(b, "cat > "+b.file+" <<'END OF FILE'\n"+b.text+"END OF FILE")
		case b.language == "sh", b.language == "console":
			if !b.hidden {
				r.ran++
			}
			for _, s := range b.steps() {
				if !r.do(b, s) {
					return // later blocks depend on it
				}
			}
		}
	}
	r.checkServerOutput(b)
}

// blockReference matches the lines in which another test selects a page's first block that contains a text.
var blockReference = regexp.MustCompile(`(?m)^[^#/\n]*\b(?:type_in|from_page|fromPage)\b.*?["'](.+?)["']`)

// checkOther reports an error unless another test reads this block from the page.
func (r *reader) checkOther(b block, blocks []block) {
	r.t.Helper()
	test, err := os.ReadFile(filepath.Join("../..", b.runBy))
	if err != nil {
		r.t.Errorf("line %d: %v", b.line, err)
		return
	}
	for _, m := range blockReference.FindAllStringSubmatch(string(test), -1) {
		found := slices.IndexFunc(blocks, func(b block) bool { return !b.hidden && strings.Contains(b.text, m[1]) })
		if found >= 0 && blocks[found].line == b.line {
			return
		}
	}
	r.t.Errorf("line %d: %s does not take this block from the page", b.line, b.runBy)
}

// checkServerOutput compares the servers' output with the page.
func (r *reader) checkServerOutput(b block) {
	r.t.Helper()
	if r.started {
		r.awaitServers(b)
	}
	for _, compare := range r.awaited {
		compare()
	}
	r.awaited = nil
}

// stopServers stops the servers as Ctrl-C does.
func (r *reader) stopServers(b block) {
	r.t.Helper()
	r.checkServerOutput(b)
	r.seen.output += r.serverOutput()
	for _, s := range r.servers {
		r.must(b, "kill -INT -- -"+s.job+"; wait "+s.job+"; true")
	}
	r.servers = nil
}

// must runs a helper command that must succeed.
func (r *reader) must(b block, command string) string {
	r.t.Helper()
	if r.shell == nil {
		r.shell = startShell(r.t, r.binary)
		r.must(b, "export HYDRASTORE_PASSWORD="+password+" HYDRASTORE_NEW_PASSWORD="+password)
	}
	code, output := r.shell.run(command)
	if code != 0 {
		r.t.Fatalf("line %d: %s\nexit code %d\n%s", b.line, command, code, r.shell.read(output))
	}
	return r.shell.read(output)
}

func (r *reader) do(b block, s step) bool {
	r.t.Helper()
	runsOn := longRunning.MatchString(s.command) && !strings.Contains(s.command, "--once")
	if !runsOn || strings.Contains(s.command, "…") { // a cluster is ready when all of its nodes run
		r.awaitServers(b)
	}
	command := r.seen.fill(s.command)
	if command == "" { // the output of a server
		return r.same(b, s, r.serverOutput, false)
	}
	if runsOn {
		r.start(b, command)
		r.awaited = append(r.awaited, func() { r.same(b, s, r.serverOutput, false) })
		return true
	}
	r.must(b, "true")
	code, output := r.shell.run(command)
	text := r.shell.read(output)
	r.seen.output += text
	if strings.TrimSpace(s.output) != "" {
		return r.same(b, s, func() string { return text }, true)
	}
	if code != 0 {
		r.t.Errorf("line %d: %s\nexit code %d\n%s\nThe servers have printed\n%s", b.line, command, code, text,
			r.serverOutput())
	}
	return code == 0
}

func (r *reader) same(b block, s step, real func() string, whole bool) bool {
	r.t.Helper()
	for end := time.Now().Add(commandTimeout / 4); !r.seen.compare(s.output, real(),
		whole); time.Sleep(50 * time.Millisecond) {
		if whole || time.Now().After(end) {
			r.t.Errorf("line %d: %s\nprints\n%s\nand the page shows\n%s", b.line, s.command, real(), s.output)
			return false
		}
	}
	return true
}

// start starts a long-running command.
func (r *reader) start(b block, command string) {
	r.t.Helper()
	r.must(b, "true")
	s := server{output: filepath.Join(r.shell.dir, fmt.Sprintf("server-%d", len(r.servers)+1))}
	r.must(b, ": >"+s.output)
	s.job = strings.TrimSpace(r.must(b, "{\n"+command+"\n} >"+s.output+" 2>&1 &\necho $!"))
	s.listens = longRunning.FindStringSubmatch(command)[1] != ""
	r.servers = append(r.servers, s)
	r.started = true
}

// awaitServers waits until the started servers are ready.
func (r *reader) awaitServers(b block) {
	r.t.Helper()
	if len(r.servers) == 0 {
		return
	}
	var listening []string
	for _, s := range r.servers {
		if s.listens {
			listening = append(listening, s.job)
		}
	}
	for end := time.Now().Add(commandTimeout); ; time.Sleep(50 * time.Millisecond) {
		code, _ := r.shell.run("servers_ready " + strings.Join(listening, " "))
		if code == 0 && r.devIsReady() {
			r.started = false
			return
		}
		if time.Now().After(end) {
			r.t.Fatalf("line %d: the servers are not ready after %v:\n%s", b.line, commandTimeout, r.serverOutput())
		}
	}
}

func (r *reader) serverOutput() (all string) {
	for _, s := range r.servers {
		all += r.shell.read(s.output)
	}
	return all
}

var printedPassword = regexp.MustCompile(`user admin +password (\S+)`)

// devIsReady reports whether hydrastore dev, if it runs, has finished printing. It also picks up the admin password.
func (r *reader) devIsReady() bool {
	text := r.serverOutput()
	r.seen.served = text
	if !strings.Contains(text, "Three nodes in this process") {
		return true
	}
	if !strings.Contains(text, "In a browser") {
		return false
	}
	admins := printedPassword.FindStringSubmatch(text)[1]
	r.shell.run("export HYDRASTORE_PASSWORD=" + admins + " HYDRASTORE_NEW_PASSWORD=" + admins)
	return true
}
