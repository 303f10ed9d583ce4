package transport

import "sync"

// notificationBuffer buffers the changes that raft reports while the drain goroutine is not scheduled.
const notificationBuffer = 16

// LeadershipNotifier receives raft's leadership notifications. Raft sends them from its main loop and blocks until they
// are received (raft.go, runLeader; hashicorp/consul#6852, hashicorp/vault#8547), so a handler that waits for raft
// deadlocks the node. Here a goroutine receives every notification immediately, keeps the latest, and never blocks.
// raft.Raft.LeaderCh is no alternative: it drops notifications, so a leadership lost and regained goes unnoticed.
type LeadershipNotifier struct {
	notifyCh chan bool
	changed  chan struct{}
	done     chan struct{}

	mu      sync.Mutex
	leading bool
	count   uint64
	closed  sync.Once
}

// NewLeadershipNotifier starts the drain goroutine. Close stops it.
func NewLeadershipNotifier() *LeadershipNotifier {
	n := &LeadershipNotifier{
		notifyCh: make(chan bool, notificationBuffer),
		changed:  make(chan struct{}, 1),
		done:     make(chan struct{}),
	}
	go n.drain()
	return n
}

// Channel returns the channel for raft.Config.NotifyCh.
func (n *LeadershipNotifier) Channel() chan<- bool { return n.notifyCh }

// Changed returns a channel that receives a value after one or more changes. Call IsLeader for the state. The channel
// is never closed.
func (n *LeadershipNotifier) Changed() <-chan struct{} { return n.changed }

// IsLeader returns the latest notification and the number of notifications. The count reveals a leadership lost and
// regained between two calls.
func (n *LeadershipNotifier) IsLeader() (leading bool, changeCount uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.leading, n.count
}

// Close stops the goroutine. Call it only after raft has shut down, or raft will block on its next notification.
func (n *LeadershipNotifier) Close() { n.closed.Do(func() { close(n.done) }) }

func (n *LeadershipNotifier) drain() {
	for {
		select {
		case leading := <-n.notifyCh:
			n.record(leading)
		case <-n.done:
			return
		}
	}
}

func (n *LeadershipNotifier) record(leading bool) {
	n.mu.Lock()
	n.leading, n.count = leading, n.count+1
	n.mu.Unlock()
	select {
	case n.changed <- struct{}{}:
	default: // already signaled; the receiver will see this change too
	}
}
