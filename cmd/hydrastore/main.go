// Command hydrastore is a node of a clustered session store, and the command line for it.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
)

// version and commit are set by the linker in release builds and for the image; others ask the build information.
var version, commit string

func main() { os.Exit(run()) }

// run ends with the first SIGINT or SIGTERM in good order; a second one ends the process at once.
func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	go keepHeapSmall(ctx)
	program := cli.Program{
		Args: os.Args[1:], Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Version: version,
		Commit: commit, Notify: notify, LimitMemory: limitHeap,
	}
	return program.Run(ctx)
}

// notify tells systemd, if that has started this process. A message that gets lost is no reason to end.
func notify(state string) { _, _ = daemon.SdNotify(false, state) }
