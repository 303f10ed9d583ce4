package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// defaultWait bounds Leave and SetMeta when their context has no deadline.
const defaultWait = 5 * time.Second

// ErrShutdown means that the pool was shut down.
var ErrShutdown = errors.New("gossip: the pool is shut down")

// Pool is this node's membership in a gossip pool. It is safe for concurrent use.
type Pool struct {
	list     *memberlist.Memberlist
	table    *memberTable
	delegate *memberlistDelegate
	addr     string

	work sync.WaitGroup // tracks running Leave and SetMeta calls; Add only under mu, before Shutdown
	mu   sync.Mutex
	down bool
}

// Start binds the sockets and starts gossiping. The node is alone until it calls Join or another node joins it. ctx
// limits name resolution. If the port is taken, the error wraps syscall.EADDRINUSE.
func Start(ctx context.Context, cfg Config) (*Pool, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	mc, err := cfg.memberlistConfig(ctx)
	if err != nil {
		return nil, err
	}
	p := &Pool{table: newMemberTable()}
	if mc.Keyring, err = newKeyring(cfg.Keyring); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	p.delegate = &memberlistDelegate{table: p.table}
	p.delegate.setMeta(cfg.Meta)
	logger := cfg.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	mc.Logger = newLogger(logger, p.table.markSuspect)
	mc.Delegate = p.delegate
	mc.Events = p.delegate
	mc.Ping = p.delegate
	sockets, err := listen(ctx, mc)
	if err != nil {
		return nil, fmt.Errorf("gossip: start at %s: %w", cfg.BindAddr, err)
	}
	mc.Transport = sockets
	if p.list, err = memberlist.Create(mc); err != nil {
		return nil, errors.Join(fmt.Errorf("gossip: start at %s: %w", cfg.BindAddr, err), sockets.Shutdown())
	}
	p.addr = p.list.LocalNode().Address()
	return p, nil
}

// Addr returns the host:port that others use.
func (p *Pool) Addr() string { return p.addr }

// Members returns all known members sorted by name, including this node and recently departed ones. It never waits for
// the network.
func (p *Pool) Members() []Member { return p.table.list() }

// Events returns a channel that receives a value after one or more changes to the member list. All callers share one
// channel.
func (p *Pool) Events() <-chan struct{} { return p.table.events }

// Join contacts the addresses (host:port; names are resolved) in sequence and exchanges member lists with each. It
// returns how many were reached, and an error if none was. If ctx is done first, the current attempt continues in the
// background until its TCP connect and exchange time out (10 s each, 30 s with WAN).
func (p *Pool) Join(ctx context.Context, addrs []string) (reached int, err error) {
	var failures []error
	for _, addr := range addrs {
		n, err := p.joinOne(ctx, addr)
		reached += n
		if err != nil {
			failures = append(failures, fmt.Errorf("gossip: join %s: %w", addr, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	if reached > 0 {
		return reached, nil
	}
	return 0, errors.Join(failures...)
}

// joinOne contacts one address. A name may resolve to several.
func (p *Pool) joinOne(ctx context.Context, addr string) (int, error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if p.isShutDown() {
		return 0, ErrShutdown
	}
	var (
		n       int
		joinErr error
		done    = make(chan struct{}) // closed when both are set
	)
	go func() {
		defer close(done)
		n, joinErr = p.list.Join([]string{addr})
	}()
	select {
	case <-done:
		return n, joinErr
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// SetMeta broadcasts new metadata and waits until it has reached one member, or until ctx is done.
func (p *Pool) SetMeta(ctx context.Context, meta []byte) error {
	if len(meta) > MaxMetaBytes {
		return fmt.Errorf("gossip: the node's meta data has %d bytes, at most %d are possible", len(meta), MaxMetaBytes)
	}
	if hasLeavingFlag(meta) {
		return errors.New("gossip: this metadata value is reserved for leaving")
	}
	return p.runIfOpen(func() error {
		p.delegate.setMeta(meta)
		return p.list.UpdateNode(timeUntilDeadline(ctx))
	})
}

// Leave broadcasts that this node is leaving, and waits until the message has spread or ctx is done. It takes two
// gossip rounds: about 2 s (LAN) or 4 s (WAN). Call Shutdown afterward.
func (p *Pool) Leave(ctx context.Context) error {
	return p.runIfOpen(func() error {
		wait := timeUntilDeadline(ctx)
		p.delegate.setMeta([]byte(leavingMeta))
		// If this times out, the others report the node as dead instead of left.
		updateErr := p.list.UpdateNode(wait / 2)
		return errors.Join(updateErr, p.list.Leave(timeUntilDeadline(ctx)))
	})
}

// Shutdown stops gossiping and closes the sockets. Without Leave, the others report this node as dead. Only the first
// call has an effect.
func (p *Pool) Shutdown() error {
	p.mu.Lock()
	if p.down {
		p.mu.Unlock()
		return nil
	}
	p.down = true
	p.mu.Unlock()
	p.work.Wait() // memberlist must not be used after its shutdown
	if err := p.list.Shutdown(); err != nil {
		return fmt.Errorf("gossip: shut down: %w", err)
	}
	return nil
}

// Stats describe the pool as this node sees it.
type Stats struct {
	Alive int // including this node and suspects
	// Suspect counts live members that failed this node's last direct and indirect probe. Other nodes' suspicions are not
	// counted.
	Suspect int
	Left    int // still in the table
	Dead    int // still in the table
	Health  int // memberlist's awareness of this node's own slowness: 0 = none, 8 = severe
}

// Stats returns the current statistics.
func (p *Pool) Stats() Stats {
	s := p.table.stats()
	s.Health = p.list.GetHealthScore()
	return s
}

// runIfOpen runs f unless the pool is shut down. Shutdown waits for f to return.
func (p *Pool) runIfOpen(f func() error) error {
	if err := p.registerInFlightOperation(); err != nil {
		return err
	}
	defer p.work.Done()
	if err := f(); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	return nil
}

func (p *Pool) registerInFlightOperation() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down {
		return ErrShutdown
	}
	p.work.Add(1)
	return nil
}

func (p *Pool) isShutDown() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.down
}

// timeUntilDeadline returns the time until ctx's deadline. It is never 0, which memberlist treats as no limit.
func timeUntilDeadline(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return defaultWait
	}
	return max(time.Until(deadline), time.Millisecond)
}
