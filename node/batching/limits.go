package batching

// MaxCommandBytes returns the maximum size of a command: three quarters of a batch. The largest commands that must fit
// are a login with maximum-size attributes and the re-encryption of such a session.
func (l Limits) MaxCommandBytes() int { return l.BatchBytes / 4 * 3 }

// Limits bounds what a CommandOutbox queues and sends. All numbers must be positive.
type Limits struct {
	QueueCommands   int // queued commands; further ones are rejected
	QueueBytes      int // total size of queued commands
	BatchCommands   int // commands in one batch
	BatchBytes      int // bytes in one batch; a single command has at most MaxCommandBytes
	BatchesInFlight int // concurrent batches; the next one fills meanwhile
}
