package core

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// AcquireLease acquires or renews the lease name for the server with id serverID, for the duration d. While another
// server holds it, AcquireLease returns false and writes nothing. note is stored with the lease for the next holder;
// nil keeps the stored note. Unless it fails, it returns the stored note.
func (c *Core) AcquireLease(
	ctx context.Context, serverID, name string, d time.Duration, note []byte,
) (held bool, currentNote []byte, err error) {
	ctx, cancel := c.WithTimeout(ctx)
	defer cancel()
	if err := c.CheckNotMigrating(); err != nil {
		return false, nil, err
	}
	if now := c.fsm.Lease(name); now.Node != serverID && now.ExpiryMS > c.NowMS() {
		return false, now.Note, nil
	}
	result, index, err := c.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_HoldLease{
		HoldLease: &fsmpb.HoldLease{Name: name, LeaseMs: d.Milliseconds(), Note: note},
	}})
	if err == nil {
		err = c.log.WaitApplied(ctx, index)
	}
	if err != nil {
		return false, nil, err
	}
	return result.GetCount() > 0, c.fsm.Lease(name).Note, nil
}
