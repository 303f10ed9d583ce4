//go:build integration

package applications_test

import (
	"os"
	"syscall"
)

// processGroup puts an application and the workers that it starts into a group of their own. The kernel ends the
// application when the tests are killed, as after their timeout: no cleanup runs then.
func processGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// endGroup ends the application and its workers.
func endGroup(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) } // it may have ended
