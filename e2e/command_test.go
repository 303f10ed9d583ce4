package e2e_test

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// command is one invocation of the CLI.
type command struct {
	args    []string
	environ []string // in addition to PATH and HOME
	stdin   string
	dir     string // working directory and HOME; "" = an empty one
}

// outcome is the result of a command.
type outcome struct {
	code           int
	stdout, stderr string
}

const commandTimeout = waitTimeout

// run runs hydrastore to completion. A timeout fails the test.
func (c command) run(t *testing.T) outcome {
	t.Helper()
	if c.dir == "" {
		c.dir = t.TempDir()
	}
	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, mustBinary(t), c.args...)
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = c.dir, strings.NewReader(c.stdin), &stdout, &stderr
	cmd.Env = append(environment("HOME="+c.dir), c.environ...)
	cmd.SysProcAttr = testutil.KillWithParent()
	err := cmd.Run()
	if ctx.Err() != nil {
		t.Fatalf("hydrastore %q runs on after %v\n%s", c.args, commandTimeout, &stderr)
	}
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatalf("run hydrastore %q: %v", c.args, err)
	}
	return outcome{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}
