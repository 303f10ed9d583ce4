package storelog

import (
	"context"
	"errors"
	"time"
)

// claim is a record with which one server asks the others to pause. It affects only fairness, so errors of the
// store fail no write. It is not safe for concurrent use.
type claim struct {
	store   Store
	name    string
	version string // of this server's record; "" = none
}

// create returns ErrChanged if the record exists.
func (c *claim) create(ctx context.Context) error {
	version, err := c.store.Put(ctx, c.name, []byte{1}, "", IgnoreMemoryLimit)
	if err == nil {
		c.version = version
	}
	return err
}

// createOrRenew gives this server's record a new version, which keeps awaitAbsence from deleting it.
func (c *claim) createOrRenew(ctx context.Context) {
	if c.isHeld() {
		version, err := c.store.Put(ctx, c.name, []byte{1}, c.version, IgnoreMemoryLimit)
		if err == nil {
			c.version = version
		}
		if !errors.Is(err, ErrChanged) {
			return
		}
	}
	_ = c.create(ctx) // fails while another server's record exists
}

func (c *claim) isHeld() bool { return c.version != "" }

// release deletes this server's record, if it has one.
func (c *claim) release(ctx context.Context) {
	if c.isHeld() {
		_ = c.store.Delete(ctx, c.name, c.version)
		c.version = ""
	}
}

// awaitAbsence waits until the record does not exist, or ctx is done. After limit, it deletes a record that has not
// changed meanwhile, because its server may have failed.
func (c *claim) awaitAbsence(ctx context.Context, limit, poll time.Duration) {
	first := c.read(ctx)
	deadline := time.Now().Add(limit)
	for current := first; current != ""; current = c.read(ctx) {
		if time.Now().After(deadline) {
			_ = c.store.Delete(ctx, c.name, first) // fails if it is a later or renewed claim
			return
		}
		sleep(ctx, poll)
	}
}

// read returns the version of the record, or "" if it does not exist or cannot be read.
func (c *claim) read(ctx context.Context) string {
	records, _, err := c.store.Get(ctx, c.name)
	if err != nil || ctx.Err() != nil {
		return ""
	}
	return records[0].Version
}
