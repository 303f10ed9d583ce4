package kv

import "context"

// A commit waits for no follower's apply. So an application that keeps apply busy through the leader, and a follower's
// processors with commands there, would make that follower fall behind for everybody. Go's scheduler has no
// priorities, so the application's connections give way instead.

const (
	// maxBacklogEntries is how many committed entries may await apply before heavy applications pause. A leader has two.
	maxBacklogEntries = 16
	// heavyForEntries is for how many entries an application counts as heavy after a heavy one.
	heavyForEntries = 64
)

// MustYield implements contract.Keyspace.
func (k *authenticatedApp) MustYield() bool {
	applied := k.service.log.AppliedIndex()
	if k.service.log.CommitIndex() <= applied+maxBacklogEntries {
		return false
	}
	heavy := k.service.fsm.LastHeavyIndex(k.name)
	return heavy != 0 && heavy+heavyForEntries > applied
}

// Yield implements contract.Keyspace.
func (k *authenticatedApp) Yield(ctx context.Context) {
	log := k.service.log
	for k.MustYield() {
		if log.WaitApplied(ctx, log.CommitIndex()-maxBacklogEntries) != nil {
			return
		}
	}
}
