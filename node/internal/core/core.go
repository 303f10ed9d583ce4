// Package core is the request path that all services of a node share: request timeouts, read consistency, submitting
// commands to the log, touches and leases. It does not authorize anything.
package core

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

// Config configures a Core. All fields are required.
type Config struct {
	RequestTimeout time.Duration
	MaxStale       time.Duration // maximum staleness of a local read
	CommandBytes   int           // size of the largest command that fits into one log entry
	PendingTouches int           // maximum number of queued touches
	TouchInterval  time.Duration // how long queued touches wait for their batch, and between attempts
	Logger         *slog.Logger
}

// Core reads from a state machine and writes through its log. Its methods are safe for concurrent use.
type Core struct {
	config Config
	fsm    *fsm.Machine
	log    Log

	largeCommands *fairqueue.Semaphore // one slot for each of two senders
	querySlots    *fairqueue.Semaphore
	freshData     *poller
	loadedState   *poller
	shed          *shedCounts
	writes        atomic.Int64 // calls of Submit in progress
	touches       *touchQueue
	historyName   atomic.Pointer[historyIDCache]
	lastToken     atomic.Pointer[indexToken]
}

// New returns a Core for a state machine and the log that it applies.
func New(c Config, m *fsm.Machine, l Log) *Core {
	core := &Core{
		config: c, fsm: m, log: l, touches: newTouchQueue(),
		largeCommands: fairqueue.NewSemaphore(fsm.MaxStagedPerNode, "large writes").WithLongHolds(),
		querySlots:    newQuerySlots(), shed: newShedCounts(c.Logger),
	}
	core.freshData = core.newFreshnessPoller()
	core.loadedState = newPoller(core.hasState, loadingPoll)
	return core
}

// Collectors returns the metrics of touches and shed requests.
func (c *Core) Collectors() []prometheus.Collector {
	return slices.Concat(c.touches.metrics, c.shed.metrics)
}

// WithTimeout bounds a request by the request timeout, and records its arrival time.
func (c *Core) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(contract.WithSupersededKeyCache(ctx), c.config.RequestTimeout)
}

// CheckNotMigrating returns an error unless the cluster is open.
func (c *Core) CheckNotMigrating() error {
	if m := c.fsm.Summary().Migration; m.Phase != fsm.PhaseOpen {
		return m.UnavailableError()
	}
	return nil
}

// WallTime returns the wall clock's time at a time of the replicated clock. Every time that leaves the server, or that
// is compared with another system's, goes through it.
func (c *Core) WallTime(clockMS int64) time.Time { return c.fsm.WallOffset().Time(clockMS) }

// NowMS returns this node's estimate of the replicated clock, which also advances between entries.
func (c *Core) NowMS() int64 {
	return max(c.fsm.ClockMS(), c.log.NowMS())
}
