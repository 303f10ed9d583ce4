package gossip

import (
	"bytes"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// leavingMeta replaces a node's metadata just before it leaves. memberlist does not expose whether a node left or died:
// Node.State is never set (nodeState.State shadows it, v0.6.0).
const leavingMeta = "\x00leaving\x00\xb5\x1f\x8e\x9c\x4a\xd3"

func hasLeavingFlag(meta []byte) bool { return string(meta) == leavingMeta }

// memberlistDelegate receives memberlist's callbacks.
type memberlistDelegate struct {
	table *memberTable
	mu    sync.Mutex
	meta  []byte // broadcast to the other members
}

// NotifyJoin implements memberlist.EventDelegate.
func (d *memberlistDelegate) NotifyJoin(n *memberlist.Node) { d.table.set(n, Alive) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d *memberlistDelegate) NotifyUpdate(n *memberlist.Node) { d.table.set(n, Alive) }

// NotifyLeave implements memberlist.EventDelegate.
func (d *memberlistDelegate) NotifyLeave(n *memberlist.Node) {
	if hasLeavingFlag(n.Meta) {
		d.table.set(n, Left)
		return
	}
	d.table.set(n, Dead)
}

// AckPayload implements memberlist.PingDelegate.
func (d *memberlistDelegate) AckPayload() []byte { return nil }

// NotifyPingComplete implements memberlist.PingDelegate.
func (d *memberlistDelegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, _ []byte) {
	d.table.recordAck(n.Name, rtt)
}

// NodeMeta implements memberlist.Delegate.
func (d *memberlistDelegate) NodeMeta(int) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.meta
}

func (d *memberlistDelegate) setMeta(meta []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.meta = bytes.Clone(meta)
}

// NotifyMsg implements memberlist.Delegate; no user messages are used.
func (d *memberlistDelegate) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (d *memberlistDelegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (d *memberlistDelegate) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (d *memberlistDelegate) MergeRemoteState([]byte, bool) {}
