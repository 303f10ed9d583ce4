// Command hydrastore is the server and command-line client of a clustered session store.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"
	_ "golang.org/x/crypto/x509roots/fallback" // root certificates for systems without any, such as the container image

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/auth"
)

// version and commit are set by the linker for releases and the image. Other builds use the build info.
var version, commit string

func main() { os.Exit(run()) }

// run shuts down gracefully on the first SIGINT or SIGTERM. A second signal kills the process.
func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	go tuneGC(ctx)
	auth.LimitDirectoryResponseDepth()
	program := cli.Program{
		Args: os.Args[1:], Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Version: version,
		Commit: commit, Notify: notifySystemd, LimitMemory: setMemoryLimit,
	}
	return program.Run(ctx)
}

// notifySystemd sends a state to systemd, if systemd started this process. Errors are ignored.
func notifySystemd(state string) { _, _ = daemon.SdNotify(false, state) }
