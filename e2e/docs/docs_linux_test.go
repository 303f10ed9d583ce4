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

// stays matches commands that run until they are stopped, and says whether they listen.
var stays = regexp.MustCompile(`\b(hydrastore (?:server|dev)|node \S+\.m?js|redis-server|prometheus)(?:\s|$)` +
	`|\b(?:hydrastore (?:events|backup --every)|curl -N)\b`)

// password is what the reader types where one is asked for, unless hydrastore dev has printed another.
const password = "Orbit-4-cobalt-lantern"

// leftOut is how many blocks of commands no test runs. Their pages say why. Add no others that a test could run.
var leftOut = map[string]int{
	"README.md":           1, // the tests themselves
	"docs/performance.md": 1, // an hour of measuring
}

// TestPages runs every command of each page.
func TestPages(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"ip", "ss", "ps", "curl", "node", "prometheus", "redis-server"} {
		testutil.RequireProgram(t, program)
	}
	binary, err := testutil.BuildHydrastore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	paths := []string{"../../README.md"}
	for _, pattern := range []string{"../../docs/*.md", "../../docs/protocols/*.md"} {
		more, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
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
			r := &reader{t: t, path: path, binary: binary, seen: seen{got: map[string]string{}}}
			r.read()
			if r.left != leftOut[name] {
				t.Errorf("%d blocks are marked as not run, and leftOut says %d", r.left, leftOut[name])
			}
			mu.Lock()
			defer mu.Unlock()
			ran, elsewhere, left = ran+r.ran, elsewhere+r.elsewhere, left+r.left
		})
	}
}

// reader does what a page says.
type reader struct {
	t            *testing.T
	path, binary string
	shell        *shell // nil until it is needed
	seen         seen
	servers      []server
	started      bool     // one of them, since all were ready
	awaited      []func() // output of servers that the page shows; some of it comes only after later commands

	ran, elsewhere, left int // blocks
}

// server is a command that runs on.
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
			r.t.Errorf("line %d: say what the block is, such as ```sh, ```console or ```text", b.line)
		case b.file != "":
			r.must(b, "cat > "+b.file+" <<'END OF FILE'\n"+b.text+"END OF FILE")
		case b.language == "sh", b.language == "console":
			if !b.hidden {
				r.ran++
			}
			for _, s := range b.steps() {
				if !r.do(b, s) {
					return // what follows builds on it
				}
			}
		}
	}
	r.judgeServers(b)
}

// asks matches the lines in which another test asks for the first block of a page that contains a text.
var asks = regexp.MustCompile(`(?m)^[^#/\n]*\b(?:type_in|from_page|fromPage)\b.*?["'](.+?)["']`)

// checkOther reports an error unless another test reads this block from the page.
func (r *reader) checkOther(b block, blocks []block) {
	r.t.Helper()
	test, err := os.ReadFile(filepath.Join("../..", b.runBy))
	if err != nil {
		r.t.Errorf("line %d: %v", b.line, err)
		return
	}
	for _, m := range asks.FindAllStringSubmatch(string(test), -1) {
		found := slices.IndexFunc(blocks, func(b block) bool { return !b.hidden && strings.Contains(b.text, m[1]) })
		if found >= 0 && blocks[found].line == b.line {
			return
		}
	}
	r.t.Errorf("line %d: %s does not take this block from the page", b.line, b.runBy)
}

// judgeServers compares what the servers have printed with what the page shows.
func (r *reader) judgeServers(b block) {
	r.t.Helper()
	if r.started {
		r.awaitServers(b)
	}
	for _, compare := range r.awaited {
		compare()
	}
	r.awaited = nil
}

// stopServers does what a reader does with Ctrl-C.
func (r *reader) stopServers(b block) {
	r.t.Helper()
	r.judgeServers(b)
	r.seen.output += r.said()
	for _, s := range r.servers {
		r.must(b, "kill -INT -- -"+s.job+"; wait "+s.job+"; true")
	}
	r.servers = nil
}

// must types what every reader manages.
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
	runsOn := stays.MatchString(s.command) && !strings.Contains(s.command, "--once")
	if !runsOn || strings.Contains(s.command, "…") { // a cluster is ready when all of its nodes run
		r.awaitServers(b)
	}
	command := r.seen.fill(s.command)
	if command == "" { // the output of a server
		return r.same(b, s, r.said, false)
	}
	if runsOn {
		r.start(b, command)
		r.awaited = append(r.awaited, func() { r.same(b, s, r.said, false) })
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
		r.t.Errorf("line %d: %s\nexit code %d\n%s\nThe servers have printed\n%s", b.line, command, code, text, r.said())
	}
	return code == 0
}

func (r *reader) same(b block, s step, real func() string, whole bool) bool {
	r.t.Helper()
	for end := time.Now().Add(patience / 4); !r.seen.compare(s.output, real(), whole); time.Sleep(50 * time.Millisecond) {
		if whole || time.Now().After(end) {
			r.t.Errorf("line %d: %s\nprints\n%s\nand the page shows\n%s", b.line, s.command, real(), s.output)
			return false
		}
	}
	return true
}

// start lets a server run on.
func (r *reader) start(b block, command string) {
	r.t.Helper()
	r.must(b, "true")
	s := server{output: filepath.Join(r.shell.folder, fmt.Sprintf("server-%d", len(r.servers)+1))}
	r.must(b, ": >"+s.output)
	s.job = strings.TrimSpace(r.must(b, "{\n"+command+"\n} >"+s.output+" 2>&1 &\necho $!"))
	s.listens = stays.FindStringSubmatch(command)[1] != ""
	r.servers = append(r.servers, s)
	r.started = true
}

// awaitServers waits, as a reader does, until the servers that were started are ready.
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
	for end := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		code, _ := r.shell.run("servers_ready " + strings.Join(listening, " "))
		if code == 0 && r.devIsReady() {
			r.started = false
			return
		}
		if time.Now().After(end) {
			r.t.Fatalf("line %d: the servers are not ready after %v:\n%s", b.line, patience, r.said())
		}
	}
}

func (r *reader) said() (all string) {
	for _, s := range r.servers {
		all += r.shell.read(s.output)
	}
	return all
}

var printedPassword = regexp.MustCompile(`user admin +password (\S+)`)

// devIsReady reports whether hydrastore dev, if it runs, has printed all. The reader then knows the admin's password.
func (r *reader) devIsReady() bool {
	text := r.said()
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
