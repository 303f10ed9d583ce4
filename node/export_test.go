package node

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
)

// Internals exposed to this package's external tests.

// WritesWaiting returns the number of batches in flight.
func (n *Node) WritesWaiting() int {
	batches, _ := n.raft.Backlog()
	return batches
}

// TouchesWaiting returns the number of pending touches.
func (n *Node) TouchesWaiting() int { return n.PendingTouches() }

// InitializeSealing initializes the seal keys again, as a node does after a failure at startup.
func (n *Node) InitializeSealing(ctx context.Context) error { return n.sealing.Initialize(ctx) }

// SealKeys returns the number of the cluster's seal keys.
func (n *Node) SealKeys() int {
	known, _ := n.fsm.SealKeys()
	return len(known)
}

// HoldSealKeys announces seal keys on behalf of another node.
func (n *Node) HoldSealKeys(ctx context.Context, name string) error {
	_, _, err := n.log.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_HoldSealKeys{HoldSealKeys: &fsmpb.HoldSealKeys{Node: name}}},
	)
	return err
}

// Submit appends a command to the node's log.
func (n *Node) Submit(ctx context.Context, c *fsmpb.Command) error {
	_, _, err := n.log.Submit(ctx, c)
	return err
}

// PasswordHash returns a user's stored password hash.
func (n *Node) PasswordHash(user string) string {
	record, _ := n.fsm.User(user)
	return record.PasswordHash
}

// LocalAttributes returns the number of sessions with local attributes on this node.
func (n *Node) LocalAttributes() int {
	sessions, _ := n.LocalAttributeUsage()
	return sessions
}

// ReplicatedMS returns this node's replicated clock.
func (n *Node) ReplicatedMS() int64 { return n.fsm.ClockMS() }
func (n *Node) StateIndex() uint64  { return n.fsm.Index() }
func (n *Node) SessionCount() int   { return n.fsm.Stats().Sessions }

// OnKeyspaceEvent calls f for each event of an application, on the apply goroutine and with the state locked.
func (n *Node) OnKeyspaceEvent(application string, f func()) {
	n.fsm.AddKeyspaceListener(application, fsm.KeyspaceListener{
		Receive: func(contract.KeyspaceEvent) { f() },
	})
}
