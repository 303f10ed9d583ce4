// Package backup takes backups of a running cluster, restores them through the log, and performs the steps of a
// migration between storage backends. The file format is in fsm/backup.
package backup

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// Config configures a Manager. All fields but Owner and SpoolDir are required.
type Config struct {
	Keys         encryption.Keyring // encrypt and authenticate backups
	CommandBytes int                // size of the largest command that fits into one log entry
	Owner        string             // this node's id if sessions are node-local; otherwise ""
	SpoolDir     string             // holds a backup's snapshot during a restore; "" = the directory for temporary files

	// Authorize accepts admins and callers on the operator socket, the latter even during a migration. It returns the
	// caller's identity for log commands.
	Authorize func(context.Context, contract.Call) (*fsmpb.Caller, error)
	Members   func() []session.Member
	Sealing   *sealing.Keyring

	Pause     prometheus.Observer  // receives the seconds for which a backup blocked writes
	Monotonic func() time.Duration // time since a fixed moment
	Logger    *slog.Logger
}

// Manager serves backups, restores and migrations. Its methods are safe for concurrent use.
type Manager struct {
	config  Config
	core    *core.Core
	fsm     *fsm.Machine
	log     core.Log
	backups chan struct{} // semaphore of the backups being written

	closed context.Context // done after Close
	close  context.CancelFunc
}

// New returns a Manager that reads from m, and uses requests and l to access the replicated log.
func New(c Config, requests *core.Core, m *fsm.Machine, l core.Log) *Manager {
	manager := &Manager{config: c, core: requests, fsm: m, log: l, backups: make(chan struct{}, maxBackups)}
	manager.closed, manager.close = context.WithCancel(context.Background())
	return manager
}

// Close interrupts the restores in progress.
func (m *Manager) Close() { m.close() }
