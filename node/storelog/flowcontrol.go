package storelog

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
)

// lagPoll is how often a writer reads the record of a lagReporter while it waits.
const lagPoll = 10 * time.Millisecond

// chargeFlows follows the delivery of a batch. A group can write through all servers at once, and a lagging server must
// apply the sum. So each server charges the work as if all of them had added it.
func (l *Log) chargeFlows(b *batching.Batch) {
	servers := time.Duration(l.known.Load().serverCount())
	for group, load := range b.LoadByGroup() {
		work := load.ReplicaWork() + l.throttledWork(load.Bytes)
		l.flowControl.Charge(l.ctx, group, servers*work, l.awaitCapacity)
	}
}

// awaitCapacity returns when the store and all servers can take more writes, or at the end of the hold.
func (l *Log) awaitCapacity(hold context.Context) {
	began := time.Now()
	for l.store.IsThrottled() && hold.Err() == nil {
		sleep(hold, lagPoll)
	}
	l.awaitNoLag(hold)
	l.metrics.flowControlSeconds.Add(time.Since(began).Seconds())
}

// awaitNoLag deletes a record that outlasts the hold without being renewed. It first waits until half of its previous
// duration has passed again. At full speed, a group would add seconds of lag before a slow server could report them.
func (l *Log) awaitNoLag(hold context.Context) {
	began := l.config.Monotonic()
	sleep(hold, time.Duration(l.nextLagRead.Load())-began)
	if hold.Err() == nil { // otherwise a record that has just been created would be deleted
		deadline, _ := hold.Deadline()
		lag := claim{store: l.store, name: lagName}
		lag.awaitAbsence(l.ctx, time.Until(deadline), lagPoll)
	}
	ended := l.config.Monotonic()
	l.nextLagRead.Store(int64(ended + (ended-began)/2))
}
