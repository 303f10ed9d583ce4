package testutil

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// BuildHydrastore builds the binary under test in dir and returns its path, unless HYDRASTORE_E2E_BINARY names one.
func BuildHydrastore(dir string) (path string, err error) {
	if path := os.Getenv("HYDRASTORE_E2E_BINARY"); path != "" {
		return filepath.Abs(path)
	}
	path = filepath.Join(dir, "hydrastore")
	args := []string{"build", "-ldflags", "-s -w", "-o", path} // links faster without debug information
	if RaceBinary() {
		args = append(args, "-race")
	}
	args = append(args, "github.com/hydrastore/hydrastore/cmd/hydrastore")
	if output, err := exec.CommandContext(context.Background(), "go", args...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build hydrastore: %w\n%s", err, output)
	}
	return path, nil
}

// RaceBinary reports whether HYDRASTORE_E2E_RACE=1 selects a binary with the race detector, several times slower.
func RaceBinary() bool { return os.Getenv("HYDRASTORE_E2E_RACE") == "1" }

// Pause suspends a process until it receives SIGCONT. It returns once all threads have stopped, which is later than
// the delivery of the signal.
func Pause(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return fmt.Errorf("pause process %d: %w", p.Pid, err)
	}
	for deadline := time.Now().Add(Timeout); !stopped(p.Pid); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			return fmt.Errorf("pause process %d: still running after %v", p.Pid, Timeout)
		}
	}
	return nil
}
