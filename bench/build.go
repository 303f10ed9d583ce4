package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// build compiles a package relative to the directory from and returns the binary's path.
func (t *testbed) build(ctx context.Context, from, pkg, name string) (string, error) {
	program := filepath.Join(t.dir, "bin", name)
	return program, run(ctx, from, "go", "build", "-trimpath", "-o", program, pkg)
}

// buildHydrastore compiles the enclosing module, or the commit after the @ in a target's name.
func (t *testbed) buildHydrastore(ctx context.Context, name string) (string, error) {
	built := filepath.Join(t.dir, "bin", name)
	if _, err := os.Stat(built); err == nil { // by an earlier start in this run
		return built, nil
	}
	_, commit, earlier := strings.Cut(name, "@")
	if !earlier {
		return t.build(ctx, "..", "./cmd/hydrastore", name)
	}
	sources := filepath.Join(t.dir, "sources")
	if err := run(ctx, "..", "git", "worktree", "add", "--detach", sources, commit); err != nil {
		return "", err
	}
	defer func() {
		// on failure, git prunes it later
		_ = run(context.WithoutCancel(ctx), "..", "git", "worktree", "remove", "--force", sources)
	}()
	return t.build(ctx, sources, "./cmd/hydrastore", name)
}

// run runs a command; its output is part of the error.
func run(ctx context.Context, dir, program string, args ...string) error {
	command := exec.CommandContext(ctx, program, args...)
	command.Dir, command.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", command, err, output)
	}
	return nil
}
