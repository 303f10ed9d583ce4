package dev

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/node"
)

// nodes is the cluster size: the smallest that tolerates one failure.
const nodes = 3

// DefaultPortBase puts the nodes' APIs on 8700, 8710 and 8720.
const DefaultPortBase = 8700

// Timeouts.
const (
	readyTimeout = 60 * time.Second // a busy machine takes several seconds
	stopTimeout  = 10 * time.Second
)

// The demo user's password is not secret: the cluster listens only on 127.0.0.1 and holds no real data.
const (
	demoUser     = "demo"
	demoPassword = "demo-password"
	adminUser    = "admin"
	demoApp      = "shop"
)

// Options configure Run.
type Options struct {
	Base          config.Config // policies and limits; addresses and directories are ignored
	PortBase      int           // first port; 0 = free ports
	Data          string        // data directory; "" = temporary, removed on exit
	AdminPassword string        // "" = generate and print one
	Once          bool          // exit after the checks
	Version       string
	Out           io.Writer
	// Logger and DroppedLogLines are as in server.Options. The nodes share them.
	Logger          *slog.Logger
	DroppedLogLines func() uint64
}

// Validate reports invalid options, using the command's flag names.
func (o Options) Validate() error {
	if o.PortBase < 0 || o.PortBase > 65535-10*nodes {
		return fmt.Errorf("--port-base is %d, must be 0 (free ports) or 1 to %d", o.PortBase, 65535-10*nodes)
	}
	return nil
}

// Run starts the cluster, runs the checks and blocks until ctx is done, or returns after the checks if Once is set. It
// returns an error if startup, a check or a node fails.
func Run(ctx context.Context, o Options) (err error) {
	if err := o.Validate(); err != nil {
		return err
	}
	dir, remove, err := createDataDir(o.Data)
	if err != nil {
		return err
	}
	defer remove()
	printed := o.AdminPassword == ""
	if printed {
		o.AdminPassword = strings.ToLower(rand.Text())
	}
	if o.Base.Protocols.LiveJournal && o.Data == "" && o.Base.Sealing.Password == "" &&
		len(o.Base.Sealing.Previous) == 0 {
		// LiveJournal login challenges need an encryption passphrase. A random one is enough, because the data does not
		// outlive the process.
		o.Base.Sealing.Password = rand.Text()
		o.Base.Sealing.Params = auth.Argon2Params{MemoryKiB: 8, Iterations: 1, Parallelism: 1}
	}
	if len(o.Base.Cluster.GossipKeys) == 0 {
		if o.Base.Cluster.GossipKeys, err = node.ParseGossipKeys([]string{node.NewGossipKey()}); err != nil {
			return err
		}
	}
	if !o.Base.Cluster.EncryptionKeys.Enabled() {
		if o.Base.Cluster.EncryptionKeys, err = loadOrCreateKeyring(dir); err != nil {
			return err
		}
	}
	out := &printer{w: o.Out}
	begin := time.Now()
	c, err := startCluster(ctx, o, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	out.printNodes(c)
	leader, err := c.waitReady(ctx)
	if err != nil {
		return err
	}
	if err := c.ensureUsers(ctx, o.AdminPassword); err != nil {
		return fmt.Errorf("create users: %w", err)
	}
	out.printReady(leader, time.Since(begin)) // after this line, scripts can log in as the demo user
	if o.Base.API.Console {
		out.printConsoleURL(c.layouts[0].url() + console.Path)
	}
	out.printDemoCredentials(o.AdminPassword, printed)
	checked := c.runDemoChecks(ctx, out)
	if o.Once || ctx.Err() != nil {
		return out.printSummary(checked)
	}
	if c.redis {
		address, err := c.ensureApplication(ctx)
		if err != nil {
			return fmt.Errorf("create application: %w", err)
		}
		out.printDemoRedisURL(address)
		if o.Base.Protocols.SentinelListen != "" {
			out.printSentinels(c, o.Base.Protocols.SentinelMasterName)
		}
	}
	if o.Base.API.ServesLoginPages() {
		out.printLoginPagesURL(c.layouts[0].url() + pages.DevicesPath(o.Base.API.Pages.Prefix))
	}
	out.printCurlExamples(c, o.Data, dir)
	select {
	case <-ctx.Done():
		out.printLine("stopping")
		return checked
	case err := <-c.failed:
		return err
	}
}

// loadOrCreateKeyring reads or generates the key file beside the nodes' data directories.
func loadOrCreateKeyring(dir string) (encryption.Keyring, error) {
	path := filepath.Join(dir, "encryption.keys")
	keys, err := encryption.ReadKeyFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return encryption.CreateKeyFile(path, false)
	}
	return keys, err
}

// createDataDir creates the data directory, a temporary one if path is empty. remove deletes the directory only if it
// is temporary.
func createDataDir(path string) (dir string, remove func(), err error) {
	if path != "" {
		if err := os.MkdirAll(path, 0o700); err != nil {
			return "", nil, fmt.Errorf("create data directory (--data): %w", err)
		}
		return path, func() {}, nil
	}
	dir, err = os.MkdirTemp("", "hydrastore-dev-")
	if err != nil {
		return "", nil, fmt.Errorf("create temporary data directory: %w", err)
	}
	return dir, func() { os.RemoveAll(dir) }, nil
}
