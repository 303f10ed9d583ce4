package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// drainTimeout limits the wait for pending proposals at shutdown.
	drainTimeout = 2 * time.Second
	// raftStopTimeout limits the wait for Raft to stop, which a hung disk can block.
	raftStopTimeout = 5 * time.Second
	// leaveTimeout limits the broadcast of the gossip leave message.
	leaveTimeout = time.Second
)

// Drain marks this node as about to stop. It keeps working, but no longer announces itself, and the leader does not
// count on it when another node asks to leave. Shutdown implies Drain.
func (c *Cluster) Drain() { c.draining.Store(true) }

// Shutdown stops this node gracefully: it leaves the configuration if Config.LeaveOnShutdown is set, transfers
// leadership, replaces a damaged snapshot, leaves gossip, stops Raft, and closes the peer port and the stores. ctx
// limits the graceful part; the rest always runs and takes a few seconds at most. Later calls wait for the first and
// return its result.
func (c *Cluster) Shutdown(ctx context.Context) error {
	c.closing.Do(func() {
		defer close(c.closed)
		c.Drain()
		if c.cfg.LeaveOnShutdown {
			c.leave(ctx)
		}
		c.resignLeadership(ctx)
		c.replaceDamagedSnapshot(ctx)
		c.closeErr = c.close(ctx)
	})
	<-c.closed
	return c.closeErr
}

// resignLeadership transfers leadership if this node is the leader and another voter is alive. It retries once, because
// the first attempt may pick a voter that is also shutting down.
func (c *Cluster) resignLeadership(ctx context.Context) {
	r := c.raft.Load()
	if r == nil || len(c.voterIDs()) < 2 {
		return
	}
	for range 2 {
		if r.State() != raft.Leader || ctx.Err() != nil {
			return
		}
		if err := c.transferLeadership(ctx, ""); err != nil {
			c.log.Warn("stopping without a leadership transfer; writes are unavailable until the next election",
				"error", err)
		}
	}
}

// close stops all components in dependency order.
func (c *Cluster) close(ctx context.Context) error {
	c.cancel()
	err := c.leaveGossip(ctx)
	waitTimeout(c.proposals.close(), drainTimeout)
	stopped := make(chan struct{})
	go func() {
		c.background.Wait()
		close(stopped)
	}()
	waitTimeout(stopped, drainTimeout)
	err = errors.Join(err, c.stopRaft())
	waitTimeout(stopped, drainTimeout)
	c.applied.Close(ErrClosed)
	return errors.Join(err, c.closeStores())
}

// stopRaft stops Raft if it is running. It is idempotent.
func (c *Cluster) stopRaft() error {
	r := c.raft.Load()
	if r == nil {
		return c.closeTransport() // Raft never started
	}
	stopped := r.Shutdown()
	// Raft now stops responding, but does not exit until its own RPCs return. Close the transport first, or two nodes that
	// stop together would wait for each other until they time out.
	err := c.transport.Close()
	done := make(chan error, 1)
	go func() { done <- errors.Join(err, stopped.Error()) }()
	select {
	case err := <-done:
		c.notifications.Close()
		return err
	case <-time.After(raftStopTimeout):
		return fmt.Errorf("stop raft: timed out after %v; the disk may be hung", raftStopTimeout)
	}
}

func (c *Cluster) closeTransport() error {
	if c.transport == nil {
		return nil
	}
	c.notifications.Close()
	return c.transport.Close()
}

// stopWhenRemoved stops Raft and gossip once the cluster has removed this node.
func (c *Cluster) stopWhenRemoved(ctx context.Context) {
	select {
	case <-c.removed:
	case <-ctx.Done():
		return
	}
	if err := c.stopRaft(); err != nil {
		c.log.Error("the cluster has removed this node, but its log cannot be closed: stop the process", "error", err)
	}
	c.leadership.set(Leadership{})
	if err := c.leaveGossip(ctx); err != nil {
		c.log.Error("the cluster has removed this node, but it still gossips: stop the process", "error", err)
	}
}

// closeStores closes what open opened.
func (c *Cluster) closeStores() error {
	var errs []error
	if c.link != nil {
		errs = append(errs, c.link.Close())
	}
	if c.store != nil {
		errs = append(errs, c.store.Close())
	}
	return errors.Join(errs...)
}

// waitTimeout waits for done, for at most limit.
func waitTimeout(done <-chan struct{}, limit time.Duration) {
	select {
	case <-done:
	case <-time.After(limit):
	}
}
