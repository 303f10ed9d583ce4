package raftlog

import (
	"time"

	"github.com/hydrastore/hydrastore/node/batching"
)

// company says for which batches an entry waits, and how long.
//
// A node sends its next batch only when the one before is answered. So an entry has all that it can get when a batch of
// each node waits that wrote lately: in one of the last two entries, or behind it.
type company struct {
	linger  batching.Linger // in commands
	writers int             // nodes with a batch in the last entry, or behind it when it was done
	before  int             // the same of the entry before
}

// patientBelow is batching.Linger.PatientBelow of all nodes together.
const patientBelow = 100

func newCompany(patient bool) company {
	if !patient {
		return company{}
	}
	return company{linger: batching.Linger{PatientBelow: patientBelow}}
}

// complete reports whether an entry of so many batches and commands goes without waiting.
func (c *company) complete(batches, commands int) bool {
	return batches >= max(c.writers, c.before) || commands >= c.linger.Enough()
}

// done takes in how the last entry went: the nodes that wrote, its commands, those behind it, and its time.
func (c *company) done(writers, commands, behind int, took time.Duration) {
	c.writers, c.before = writers, c.writers
	c.linger.Done(commands, behind, took)
}
