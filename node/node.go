// Package node assembles one server of the cluster: the log (Raft or a shared store), the state machine that applies
// it, and the services that handle the requests of all protocols.
package node

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/volume"
	"github.com/hydrastore/hydrastore/node/audit"
	"github.com/hydrastore/hydrastore/node/internal/metric"
	"github.com/hydrastore/hydrastore/node/raftlog"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/node/webhook"
	"github.com/hydrastore/hydrastore/node/wiring"
	"github.com/hydrastore/hydrastore/session"
)

// Node is one member of the cluster. Its methods are safe for concurrent use.
type Node struct {
	*wiring.Services // serve the requests; Node overrides Ready

	config     Config
	logger     *slog.Logger
	fsm        *fsm.Machine
	log        replicatedLog
	raft       *raftlog.Log // same as log with Raft; otherwise nil
	sealing    *sealing.Keyring
	audit      *audit.Log // nil = disabled
	auditReads *volume.Slots
	webhook    *webhook.Sender // nil = disabled

	// declaredGeneration is the restore generation to which Config.Accounts were applied; 0 = none yet.
	declaredGeneration atomic.Uint64

	draining atomic.Bool
	cancel   context.CancelFunc
	work     sync.WaitGroup
	// stopWebhook stops the webhook sender. It is called before the log stops, so that another node can take over at once.
	stopWebhook context.CancelFunc
	sending     sync.WaitGroup
}

// New opens the node's data directory and peer port. The node sends and serves nothing before Start.
func New(c Config) (*Node, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("node configuration: %w", err)
	}
	c = c.withDefaults()
	var seed [8]byte
	if _, err := rand.Read(seed[:]); err != nil {
		return nil, fmt.Errorf("generate hash seed: %w", err)
	}
	hasher, err := auth.NewHasher(c.Hashing)
	if err != nil {
		return nil, fmt.Errorf("prepare password hashing: %w", err)
	}
	n := &Node{config: c, logger: c.Logger}
	n.fsm = fsm.New(fsm.Options{
		HashSeed: binary.NativeEndian.Uint64(seed[:]), Events: true,
		HeapGapBytes: c.HeapGapBytes, GCCycles: gcCycles, HeapBytes: c.HeapBytes, IsMemoryShort: isMemoryShort,
		Awaited: func(term uint64, origin string, incarnation uint64) bool {
			return n.log.NeedsResults(term, origin, incarnation)
		},
		Now:     time.Now,
		After:   time.After,
		Self:    func() string { return n.log.NodeID() },
		Removed: func(id session.ID, why fsm.SessionEndCause) { n.Services.OnRemove(id, why) },
	})
	if err := n.openReplicatedLog(); err != nil {
		return nil, err
	}
	n.logger = n.logger.With(slog.String("node", n.NodeID()))
	n.sealing = sealing.New(sealing.Config{
		Sealing: c.Sealing, Random: c.Random, Timeout: c.RequestTimeout, Logger: n.logger, Fatal: c.Fatal,
	}, n.fsm, n.log, n.log)
	serviceConfig := c.serviceConfig(n.NodeID(), hasher, n.logger)
	if c.Audit.WritesToFile() {
		serviceConfig.History = n.queryHistory
	}
	serviceConfig.FSM, serviceConfig.Sealing = n.fsm, n.sealing
	serviceConfig.Log, serviceConfig.Cluster = n.log, n.log
	n.Services = wiring.New(serviceConfig)
	n.openWebhook()
	if err = n.openAudit(); err == nil {
		err = n.registerMetrics()
	}
	if err != nil {
		return nil, errors.Join(err, n.log.Close(context.Background()), n.closeAudit(context.Background()))
	}
	return n, nil
}

func (n *Node) registerMetrics() error {
	if n.config.Registerer == nil {
		return nil
	}
	all := append(n.log.Collectors(), n.Services.Collectors()...)
	all = append(all, volume.Collector(metric.CollectorFunc(n.collectDataDirMetrics)))
	if n.audit != nil {
		all = append(all, metric.CollectorFunc(n.collectAuditMetrics))
	}
	if n.webhook != nil {
		all = append(all, metric.CollectorFunc(n.collectWebhookMetrics))
	}
	var errs []error
	for _, c := range all {
		errs = append(errs, n.config.Registerer.Register(c))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	return nil
}

// Start starts the node's background work and returns; Ready reports when it serves requests. ctx bounds only the call.
func (n *Node) Start(ctx context.Context) error {
	if err := n.log.Start(ctx); err != nil {
		return err
	}
	running, cancel := context.WithCancel(context.Background())
	n.cancel = cancel
	n.work.Go(func() { n.sealing.Run(running) })
	n.work.Go(func() { n.warnOnSettingsMismatchLoop(running) })
	n.work.Go(func() { n.Services.RunRechecks(running) })
	n.work.Go(func() { n.relieveMemoryLoop(running) })
	n.work.Go(func() { n.defragmentServicesLoop(running) })
	if n.config.MemoryBytes > 0 {
		n.work.Go(func() { n.Services.ReportMemoryLimitLoop(running, n.measureCapacity) })
	}
	if len(n.config.Accounts) > 0 {
		n.work.Go(func() { n.applyDeclaredAccountsLoop(running) })
	}
	if n.webhook != nil {
		sending, stop := context.WithCancel(running)
		n.stopWebhook = stop
		n.sending.Go(func() { n.webhook.Run(sending) })
	}
	return nil
}

// NodeID returns the node's random id, which is stored with its data.
func (n *Node) NodeID() string { return n.log.NodeID() }

// PeerAddress returns the address of the peer port, for other nodes' join lists.
func (n *Node) PeerAddress() string { return n.log.PeerAddress() }

// PeerSentinelAddresses returns the host:port of the other members' Redis Sentinel ports, sorted and without
// duplicates. It includes members that are down, and does not block.
func (n *Node) PeerSentinelAddresses() (addresses []string) {
	for _, m := range n.log.Members() {
		if m.SentinelAddress != "" && m.ID != n.NodeID() && m.SentinelAddress != n.config.Cluster.SentinelAddress {
			addresses = append(addresses, m.SentinelAddress)
		}
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// Staleness returns the time since a quorum or the store last confirmed this node's state. known is false until the
// first confirmation.
func (n *Node) Staleness() (age time.Duration, known bool) { return n.log.Staleness() }

// StateBytes returns the memory of the data that this node has applied, as the cluster's budget counts it.
func (n *Node) StateBytes() int64 { return n.fsm.MemoryBytes() }

// Term returns Raft's current term, for logs; 0 before the cluster was bootstrapped.
func (n *Node) Term() uint64 { return n.log.Term() }

// Ready returns an error if load balancers should not route requests here. With forLocalReads, it is Services.Ready
// and also fails while the node drains. Otherwise it is CheckServing and also fails until the node votes, because
// automation takes readiness as permission to stop the next node.
func (n *Node) Ready(forLocalReads bool) error {
	if forLocalReads {
		if n.draining.Load() {
			return contract.ErrStopping()
		}
		return n.Services.Ready(true)
	}
	if err := n.CheckServing(); err != nil || n.raft == nil {
		return err
	}
	return n.raft.CheckVoter()
}

// CheckServing returns an error if the node drains, cannot serve linearizable requests, or has not applied the declared
// accounts. A node can serve before it votes. CheckServing never blocks.
func (n *Node) CheckServing() error {
	if n.draining.Load() {
		return contract.ErrStopping()
	}
	if err := n.log.Ready(); err != nil {
		return err
	}
	if err := n.Services.Ready(false); err != nil {
		return err
	}
	return n.checkDeclaredAccountsApplied()
}

// Drain makes Ready fail so that load balancers stop routing here. Requests are still served.
func (n *Node) Drain() {
	n.draining.Store(true)
	if n.raft != nil {
		n.raft.Drain()
	}
}

// Shutdown stops the node gracefully: it rejects new writes, completes those in flight, transfers leadership and closes
// everything. ctx bounds only the graceful part.
func (n *Node) Shutdown(ctx context.Context) error {
	n.Drain()
	if n.stopWebhook != nil {
		n.stopWebhook()
		n.sending.Wait()
	}
	n.Services.Flush(ctx)
	err := n.log.Close(ctx)
	if n.cancel != nil {
		n.cancel()
	}
	n.work.Wait()
	n.Services.Close()
	return errors.Join(err, n.closeAudit(ctx))
}
