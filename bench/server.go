package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// server is one measured process.
type server struct {
	command *exec.Cmd
	log     string        // output file
	exited  chan struct{} // closed when the process has exited
	cgroup  string        // its directory; "" = none
}

// startServer runs a program with a log file in dir, until stop is called or ctx is done.
func startServer(ctx context.Context, dir string, env []string, program string, args ...string) (*server, error) {
	s := &server{log: filepath.Join(dir, "output.log"), exited: make(chan struct{})}
	s.command = exec.CommandContext(ctx, program, args...)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create server directory: %w", err)
	}
	output, err := os.Create(s.log)
	if err != nil {
		return nil, fmt.Errorf("create server log: %w", err)
	}
	defer output.Close()
	s.command.Dir, s.command.Env = dir, append(os.Environ(), env...)
	s.command.Stdout, s.command.Stderr = output, output
	s.command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // only this program gets Ctrl-C; it stops the servers
	if err := s.command.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", program, err)
	}
	go func() {
		_ = s.command.Wait() // the log has the reason
		close(s.exited)
	}()
	return s, nil
}

// stop kills the process group. Its data is not needed.
func (s *server) stop() {
	select {
	case <-s.exited:
	default:
		_ = syscall.Kill(-s.command.Process.Pid, syscall.SIGKILL) // with its children, such as Redis' rewrite of its file
	}
	<-s.exited
	if s.cgroup != "" {
		_ = os.Remove(s.cgroup) // fails if a child process is still in it
	}
}

// cpu returns the process's user and system CPU time, with nanosecond resolution.
func (s *server) cpu() (time.Duration, error) {
	const wholeProcess = 2 // CPUCLOCK_SCHED of all threads, as clock_getcpuclockid(3) makes it
	var used unix.Timespec
	if err := unix.ClockGettime(int32(^s.command.Process.Pid<<3|wholeProcess), &used); err != nil {
		return 0, fmt.Errorf("read the processor time of %s: %w\n%s", s.command.Path, err, s.lastLines())
	}
	return time.Duration(used.Nano()), nil
}

// resident returns the process's resident memory in bytes, without mapped files such as the program and the Raft log.
func (s *server) resident() (int64, error) {
	kib, err := s.procValue("status", "RssAnon")
	return kib << 10, err
}

// procValue returns the number in the line "name: number" of a file in /proc/PID. See proc(5).
func (s *server) procValue(file, name string) (value int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", s.command.Process.Pid, file))
	if err == nil {
		_, rest, _ := strings.Cut(string(text), "\n"+name+":")
		_, err = fmt.Sscan(rest, &value)
	}
	if err != nil {
		return 0, fmt.Errorf("read %s of %s: %w\n%s", name, s.command.Path, err, s.lastLines())
	}
	return value, nil
}

// lastLines returns the tail of the log.
func (s *server) lastLines() string {
	text, _ := os.ReadFile(s.log)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-5):], "\n")
}

// sleep waits for d, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// await retries until try succeeds, a server exits, or a minute has passed.
func await(ctx context.Context, servers []*server, try func(context.Context) error) error {
	return awaitFor(ctx, time.Minute, servers, try)
}

// awaitFor is await with another timeout.
func awaitFor(ctx context.Context, timeout time.Duration, servers []*server, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		for _, s := range servers {
			select {
			case <-s.exited:
				return fmt.Errorf("%s exited:\n%s", s.command.Path, s.lastLines())
			default:
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w\n%s", servers[0].command.Path, err, servers[0].lastLines())
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// throttle lets the process run for only a part of each period, as a container's CPU limit does, until it exits.
func (s *server) throttle(running, period time.Duration) {
	for s.command.Process.Signal(syscall.SIGSTOP) == nil {
		time.Sleep(period - running)
		_ = s.command.Process.Signal(syscall.SIGCONT) // if it has exited, the next signal fails too
		time.Sleep(running)
	}
}
