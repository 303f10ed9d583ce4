//go:build !linux

package testutil

import "syscall"

// KillWithParent has no equivalent on this platform: a killed test run can leave processes behind.
func KillWithParent() *syscall.SysProcAttr { return nil }

// stopped assumes that the signal has taken effect, because there is no /proc to check.
func stopped(int) bool { return true }
