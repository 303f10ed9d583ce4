package docs_test

import (
	"bufio"
	_ "embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// commandTimeout bounds one command, with a margin for busy machines.
const commandTimeout = 2 * time.Minute

//go:embed testdata/shell
var shellScript string

// shell is a bash that runs a page's commands. All its child processes exit with it.
type shell struct {
	t     *testing.T
	dir   string // for the steps and their output
	stdin io.Writer
	codes chan int // exit codes of the steps
	n     int
}

// startShell starts a shell with a private view of the machine: see testdata/shell.
func startShell(t *testing.T, binary string) *shell {
	t.Helper()
	s := &shell{t: t, dir: t.TempDir(), codes: make(chan int)}
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	replies, codes, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	bash := exec.Command("bash", "--noprofile", "--norc", "-c", shellScript, "bash", repository, s.dir)
	bash.Env = append(goEnvironment(t), "LC_ALL=C.UTF-8", "TOOLS="+testutil.ToolPath(),
		"PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH")+":/usr/sbin:/sbin")
	bash.ExtraFiles = []*os.File{codes}
	bash.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig:   syscall.SIGKILL,
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	bash.Stderr = os.Stderr
	typed, err := bash.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := bash.Start(); err != nil {
		t.Skipf("this machine allows no namespaces, so pages cannot run: %v", err)
	}
	codes.Close()
	s.stdin = typed
	go func() {
		defer close(s.codes)
		for lines := bufio.NewScanner(replies); lines.Scan(); {
			code, _ := strconv.Atoi(lines.Text())
			s.codes <- code
		}
	}()
	t.Cleanup(func() {
		_ = bash.Process.Kill() // PID 1 of its namespace, so all others exit too
		for range s.codes {
		}
		_ = bash.Wait()
		replies.Close()
	})
	if code, _ := s.await("the shell"); code != 0 {
		t.Fatalf("the shell cannot set itself up: exit code %d", code)
	}
	return s
}

// goEnvironment lets go build from the local caches.
func goEnvironment(t *testing.T) []string {
	t.Helper()
	names := []string{"GOFLAGS", "GOCACHE", "GOMODCACHE", "GOTOOLCHAIN", "GOROOT"}
	values, err := exec.Command("go", append([]string{"env"}, names...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	environ := []string{"GOPROXY=off"}
	for i, value := range strings.Split(strings.TrimSuffix(string(values), "\n"), "\n") {
		environ = append(environ, names[i]+"="+value)
	}
	return environ
}

// run runs a command and returns its exit code and output file.
func (s *shell) run(command string) (code int, output string) {
	s.t.Helper()
	s.n++
	name := strconv.Itoa(s.n)
	output = filepath.Join(s.dir, name+".output")
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(command+"\n"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	fmt.Fprintln(s.stdin, name)
	code, ended := s.await(command)
	if !ended {
		s.t.Fatalf("%s\nruns on after %v, having printed\n%s", command, commandTimeout, s.read(output))
	}
	return code, output
}

func (s *shell) await(what string) (code int, ended bool) {
	select {
	case code, open := <-s.codes:
		if !open {
			s.t.Fatalf("the shell has ended at %s", what)
		}
		return code, true
	case <-time.After(commandTimeout):
		return 0, false
	}
}

func (s *shell) read(output string) string {
	text, err := os.ReadFile(output)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(text)
}
