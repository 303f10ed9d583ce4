// Package kv serves the Redis keyspace of applications: transactions, Lua scripts, and the classification of keys by
// framework profile. The caller authenticates the application key.
package kv

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/memstats"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/internal/metric"
)

// Config configures a Service. All fields are required.
type Config struct {
	RequestTimeout        time.Duration
	ApplicationValueBytes int // maximum size of one value

	// TouchKey records a use of the application key in call. record is that key's session, as read at point.
	TouchKey func(ctx context.Context, call contract.Call, point core.ReadPoint, record fsm.SessionRecord) error

	Monotonic func() time.Duration // time since a fixed moment
	Random    io.Reader
	Logger    *slog.Logger
}

// Service holds the state that all connections of a node share. Its methods are safe for concurrent use.
type Service struct {
	config Config
	core   *core.Core
	fsm    *fsm.Machine
	log    core.Log

	processors      processors
	quickSlots      slotPools
	expensiveSlots  slotPools
	classifiers     sync.Map   // application name → *sessionKeyClassifier
	compileMu       sync.Mutex // serializes additions to classifiers
	applicationKeys appKeyTouchSchedule
	incidents       unreplicatedIncidentCounts
	scriptQueues    scriptQueues
	contendedKeys   *contendedKeys
	attemptLimit    attemptLimit
	decodeSlots     *fairqueue.Semaphore
	ownerSlots      *fairqueue.Semaphore
	background      *backgroundTasks
	ownerBacklog    *ownerBacklog
	replyBudget     *replyBudget
	compiled        scriptCache
	scriptClock     scriptClock
}

// New returns a Service that reads from m, and uses requests and l to access the replicated log.
func New(c Config, requests *core.Core, m *fsm.Machine, l core.Log) *Service {
	background := newBackgroundTasks()
	return &Service{
		config: c, core: requests, fsm: m, log: l,
		decodeSlots: fairqueue.NewSemaphore(maxLargeDecodes, largeDecodes).WithLongHolds(),
		processors:  newProcessors(memstats.Read), quickSlots: newSlotPools(newQuickSlots),
		expensiveSlots: newSlotPools(newExpensiveSlots), ownerSlots: newOwnerSlots(), replyBudget: newReplyBudget(),
		background: background, ownerBacklog: newOwnerBacklog(background, c.Logger),
		contendedKeys: newContendedKeys(), attemptLimit: newAttemptLimit(),
		scriptQueues: scriptQueues{
			slots:  fairqueue.NewSemaphore(maxRunningScripts, "scripts").WithLongHolds(),
			byName: map[scriptQueueName]*scriptQueue{},
		},
	}
}

// Collectors returns the metrics of the Service.
func (s *Service) Collectors() []prometheus.Collector {
	return []prometheus.Collector{metric.CollectorFunc(s.processors.pacer.collect)}
}

// Close stops the work that continues after replies, and waits for it.
func (s *Service) Close() { s.background.close() }

// Defragment frees the spans of Go's heap that the constants of compiled scripts keep in use. Each script is compiled
// again at its next use.
func (s *Service) Defragment() { s.compiled.clear() }

// OpenKeyspace returns the keyspace for one connection. call.Key must be a valid key of the application. address is the
// client's address as the log encodes it.
func (s *Service) OpenKeyspace(application *fsm.AppSettings, call contract.Call, address []byte) contract.Keyspace {
	return &connKeyspace{authenticatedApp: &authenticatedApp{
		service: s, name: application.Name, call: call, hash: call.Key.Hash(), address: address,
	}}
}
