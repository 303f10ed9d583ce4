package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// process is a program started by a test, with its output in a file. It must run until the test stops it: an unexpected
// exit fails the test.
type process struct {
	t      *testing.T
	name   string
	cmd    *exec.Cmd
	output string // file with standard output and error

	exited       chan struct{} // closed when cmd.Wait has returned
	mu           sync.Mutex
	exitExpected bool // the test has signalled it
}

// startProcess starts a program. Processes with the same name and directory append to the same output file.
func startProcess(t *testing.T, dir, name string, environ []string, path string, args ...string) *process {
	t.Helper()
	p := &process{t: t, name: name, output: filepath.Join(dir, name+".log"), exited: make(chan struct{})}
	if _, err := os.Stat(p.output); err != nil {
		t.Cleanup(func() { inspectOutput(t, name, p.output) }) // runs after the cleanups that kill the processes
	}
	out, err := os.OpenFile(p.output, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close() // the child has its own descriptor
	p.cmd = exec.Command(path, args...)
	p.cmd.Dir = dir
	p.cmd.Env = environ
	p.cmd.Stdout, p.cmd.Stderr = out, out
	p.cmd.SysProcAttr = testutil.KillWithParent()
	if err := p.cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", name, err)
	}
	go func() {
		_ = p.cmd.Wait()
		close(p.exited)
	}()
	t.Cleanup(p.cleanup)
	return p
}

// kill sends SIGKILL and waits for the process to exit.
func (p *process) kill() {
	p.t.Helper()
	p.sendKill()
	p.awaitExit()
}

// sendKill sends SIGKILL without waiting. The process keeps its ports and locks until awaitExit returns.
func (p *process) sendKill() { p.signal(syscall.SIGKILL) }

// terminate sends SIGTERM, waits, and checks for exit code 0.
func (p *process) terminate() {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	if code := p.awaitExit(); code != 0 {
		p.t.Errorf("%s after SIGTERM: exit code %d, want 0", p.name, code)
	}
}

func (p *process) signal(s syscall.Signal) {
	p.mu.Lock()
	p.exitExpected = true
	p.mu.Unlock()
	_ = p.cmd.Process.Signal(s) // fails only if it has already exited
}

// awaitExit waits for the process and returns its exit code, or -1 if a signal killed it.
func (p *process) awaitExit() int {
	p.t.Helper()
	select {
	case <-p.exited:
		return p.cmd.ProcessState.ExitCode()
	case <-time.After(waitTimeout):
		p.t.Fatalf("%s has not ended within %v", p.name, waitTimeout)
		return -1
	}
}

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// log returns the output of the process and its predecessors of the same name.
func (p *process) log() string {
	p.t.Helper()
	text, err := os.ReadFile(p.output)
	if err != nil {
		p.t.Error(err)
	}
	return string(text)
}

// cleanup kills the process.
func (p *process) cleanup() {
	p.mu.Lock()
	announced := p.exitExpected
	p.mu.Unlock()
	if !announced && p.hasExited() {
		p.t.Errorf("%s ended by itself: %v", p.name, p.cmd.ProcessState)
	}
	p.kill()
}

// inspectOutput checks for forbidden output, and logs the tail of the output if the test has failed.
func inspectOutput(t *testing.T, name, output string) {
	text, err := os.ReadFile(output)
	if err != nil {
		t.Error(err)
	}
	for _, bad := range []string{"WARNING: DATA RACE", "\npanic: ", "\nfatal error: "} {
		if strings.Contains("\n"+string(text), bad) {
			t.Errorf("%s: its output has %q", name, strings.TrimSpace(bad))
		}
	}
	if t.Failed() {
		const limit = 12_000
		t.Logf("the end of what %s wrote:\n%s", name, text[max(0, len(text)-limit):])
	}
}
