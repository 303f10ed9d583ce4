package testutil

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// KillWithParent makes the kernel kill a child process when the test binary dies, since no cleanup runs then.
func KillWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

// stopped reports whether every thread of a process has state T in proc_pid_stat(5).
func stopped(pid int) bool {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, thread := range threads {
		stat, err := os.ReadFile(thread)
		if err != nil {
			return false // the thread has just exited
		}
		if _, state, ok := bytes.Cut(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" ")); !ok || state[0] != 'T' {
			return false
		}
	}
	return err == nil && len(threads) > 0
}
