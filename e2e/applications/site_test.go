//go:build integration

package applications_test

import (
	"bufio"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// waitTimeout bounds waits that normally take seconds, with a margin for busy machines.
const waitTimeout = 3 * time.Minute

// site is one application, with a process for each node of its store.
type site struct {
	addresses []string
	urls      []string     // the REDIS_URL of each process
	usersOf   *application // nil = the store does not know users
	header    http.Header  // added to the requests of browser.send

	keepsRevokedID bool // the library stores the next login under the id of a missing session
}

// startSite starts one process per store address, in parallel, and waits until all listen.
func startSite(t *testing.T, command *exec.Cmd, stores []string) *site {
	t.Helper()
	s := &site{urls: stores}
	var ready []func()
	for _, store := range stores {
		address, await := startApplication(t, command, store)
		s.addresses = append(s.addresses, address)
		ready = append(ready, await)
	}
	for _, await := range ready {
		await()
	}
	return s
}

// startApplication starts a process that is killed when the test ends. await blocks until it listens.
func startApplication(t *testing.T, command *exec.Cmd, store string) (address string, await func()) {
	t.Helper()
	address = testutil.ReserveAddress(t)
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	p := exec.Command(command.Path, command.Args[1:]...)
	p.Dir = command.Dir
	p.Env = append(command.Environ(), "PORT="+port, "REDIS_URL="+store)
	running := startProgram(t, p)
	return address, func() {
		t.Helper()
		select {
		case <-running.ready:
		case <-running.ended:
			t.Fatalf("%s ended before it was ready", command)
		case <-time.After(waitTimeout):
			t.Fatalf("%s is not ready after %v", command, waitTimeout)
		}
	}
}

// process must run until the test ends or kills it.
type process struct {
	*exec.Cmd
	ready  chan struct{} // closed when the process prints "ready"
	ended  chan struct{} // closed when it has exited
	killed bool
}

func startProgram(t *testing.T, command *exec.Cmd) *process {
	t.Helper()
	command.SysProcAttr = processGroup()
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	command.Stderr = output
	stdout, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatalf("start %s: %v", command, err)
	}
	p := &process{Cmd: command, ready: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		announced := false
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			if !announced && strings.TrimSpace(lines.Text()) == "ready" {
				announced = true
				close(p.ready)
			}
			_, _ = output.WriteString(lines.Text() + "\n")
		}
		_ = p.Wait() // it was killed
	}()
	t.Cleanup(func() {
		select {
		case <-p.ended:
			if !p.killed {
				t.Errorf("%s ended by itself: %v", p, p.ProcessState)
			}
		default:
			p.kill()
		}
		output.Close()
		if t.Failed() {
			text, err := os.ReadFile(output.Name())
			t.Logf("%s wrote (%v):\n%s", p, err, text)
		}
	})
	return p
}

// kill sends SIGKILL and waits for the process to exit.
func (p *process) kill() {
	p.killed = true
	killGroup(p.Process)
	<-p.ended
}
