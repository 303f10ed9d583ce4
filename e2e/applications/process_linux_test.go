//go:build integration

package applications_test

import (
	"os"
	"syscall"
)

// processGroup puts an application and its workers into their own process group. The kernel kills the application if
// the test binary is killed, for example on a timeout, when no cleanup runs.
func processGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// killGroup kills the application and its workers.
func killGroup(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) } // it may have exited
