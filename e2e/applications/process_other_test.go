//go:build integration && !linux

package applications_test

import (
	"os"
	"syscall"
)

// processGroup is not supported on this platform: a killed test run may leave processes behind.
func processGroup() *syscall.SysProcAttr { return nil }

func killGroup(p *os.Process) { _ = p.Kill() } // it may have exited
