package cluster

// Proposal is the future result of one proposed entry.
type Proposal struct {
	done  chan struct{}
	index uint64
	err   error
}

// Done returns a channel that is closed when the proposal has finished. With a hung disk that can take
// Config.WriteTimeout, so also select on a context.
func (p *Proposal) Done() <-chan struct{} { return p.done }

// Err returns the outcome after Done: nil if the entry is committed and applied on this node, ErrNotLeader if it is
// definitely not in the log and never will be, or ErrOutcomeUnknown if it may still be applied. Before Done it returns
// ErrOutcomeUnknown. Compare with errors.Is.
func (p *Proposal) Err() error {
	select {
	case <-p.done:
		return p.err
	default:
		return ErrOutcomeUnknown
	}
}

// Index returns the entry's log index after Done, or 0 if none was assigned.
func (p *Proposal) Index() uint64 {
	select {
	case <-p.done:
		return p.index
	default:
		return 0
	}
}

// failedProposal returns a proposal that has already failed with err.
func failedProposal(err error) *Proposal {
	p := &Proposal{done: make(chan struct{}), err: err}
	close(p.done)
	return p
}
