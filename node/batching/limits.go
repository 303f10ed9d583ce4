package batching

// Limits bounds what a CommandOutbox queues and sends. All numbers must be positive.
type Limits struct {
	QueueCommands int // queued commands; beyond it, the largest flow gives way
	QueueBytes    int // total size of queued commands
	BatchCommands int // commands in one batch
	BatchBytes    int // bytes in one batch; a single command has at most MaxCommandBytes
	// BatchesInFlight limits the concurrent batches, of which one group of flows gets half. If it is above 1, the small
	// commands of further groups get two more.
	BatchesInFlight int
}

// MaxCommandBytes returns the maximum size of a command: three quarters of a batch. The largest commands that must fit
// are a login with maximum-size attributes and the re-encryption of such a session.
func (l Limits) MaxCommandBytes() int { return l.BatchBytes / 4 * 3 }

// FitsBatch reports whether a load is within the limits of a batch, which are also those of a log entry.
func (l Limits) FitsBatch(load Load) bool {
	return load.Commands <= l.BatchCommands && load.Bytes <= l.BatchBytes && load.Work <= MaxEntryWork
}
