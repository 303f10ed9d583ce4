package main

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The CPU clock of a stopped process matches the usage that the kernel reports at exit.
func TestServer_CPUTimeMatchesRusage(t *testing.T) {
	t.Parallel()
	s, err := startServer(t.Context(), t.TempDir(), nil, "sh", "-c", "while :; do :; done")
	if err != nil {
		t.Fatal(err)
	}
	defer s.stop()
	eventually(t, "used 50 ms", func() bool { return cpuOf(t, s) >= 50*time.Millisecond })
	if err := s.command.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	eventually(t, "stopped", func() bool {
		state, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.command.Process.Pid))
		return err == nil && strings.Contains(string(state), "T (stopped)")
	})
	got := cpuOf(t, s)
	if err := s.command.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	<-s.exited
	want := s.command.ProcessState.UserTime() + s.command.ProcessState.SystemTime()
	if off := want - got; off < -time.Millisecond || off > 5*time.Millisecond {
		t.Errorf("got %v, want %v", got, want)
	}
}

func cpuOf(t *testing.T, s *server) time.Duration {
	t.Helper()
	used, err := s.cpu()
	if err != nil {
		t.Fatal(err)
	}
	return used
}

func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for !is() {
		if time.Now().After(deadline) {
			t.Fatalf("not %s after 20 s", what)
		}
		time.Sleep(time.Millisecond)
	}
}
