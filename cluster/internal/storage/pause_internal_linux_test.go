package storage

import (
	"bytes"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

const (
	pausedChildVariable = "HYDRASTORE_TEST_PAUSED_WRITER"
	pausedWriteTimeout  = 2 * time.Second
)

// A process is stopped during two writes, for longer than their timeout, as a virtual machine is during a migration.
func TestWatchdog_PausedProcessIsNoHungDisk(t *testing.T) {
	t.Parallel()
	if os.Getenv(pausedChildVariable) != "" {
		writeAcrossPause(t)
		return
	}
	var output bytes.Buffer
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), pausedChildVariable+"=1")
	child.Stdout, child.Stderr = &output, &output
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(child.Process.Pid, &status, syscall.WUNTRACED, nil); err != nil || !status.Stopped() {
		t.Fatalf("the child did not stop: status %v, error %v", status, err)
	}
	time.Sleep(pausedWriteTimeout + pausedWriteTimeout/10) // the pause
	if err := child.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if err := child.Wait(); err != nil {
		t.Errorf("the child failed: %v\n%s", err, &output)
	}
}

// writeAcrossPause stops this process while a log write and a snapshot write are pending.
func writeAcrossPause(t *testing.T) {
	t.Helper()
	d := newDiskWriteWatchdog(pausedWriteTimeout, func(error) {}, noFaults{})
	err := d.writeAllowingFailure(OpSnapshotWrite, pausedWriteTimeout, func() error {
		return d.write(OpAppend, func() error {
			const diskTime = 50 * time.Millisecond // timers start before the pause, and fire after it
			time.Sleep(diskTime)
			defer time.Sleep(diskTime)
			return syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		})
	})
	if err != nil {
		t.Error(err)
	}
}
