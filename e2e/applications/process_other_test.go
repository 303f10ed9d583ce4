//go:build integration && !linux

package applications_test

import (
	"os"
	"syscall"
)

// processGroup has no counterpart here: after a killed test run, look for processes that are left.
func processGroup() *syscall.SysProcAttr { return nil }

func endGroup(p *os.Process) { _ = p.Kill() } // it may have ended
