package service

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// AcquireLease acquires or renews the lease name for the server with id self, for the duration d. While another server
// holds it, AcquireLease returns false and writes nothing. note is stored with the lease for the next holder; nil keeps
// the stored note. On success it returns the stored note.
func (s *Service) AcquireLease(
	ctx context.Context, serverID, name string, d time.Duration, note []byte,
) (held bool, currentNote []byte, err error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := s.core.CheckNotMigrating(); err != nil {
		return false, nil, err
	}
	if now := s.fsm.Lease(name); now.Node != serverID && now.ExpiryMS > s.core.NowMS() {
		return false, nil, nil
	}
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_HoldLease{
		HoldLease: &fsmpb.HoldLease{Name: name, LeaseMs: d.Milliseconds(), Note: note},
	}})
	if err == nil {
		err = s.log.WaitApplied(ctx, index)
	}
	if err != nil || result.GetCount() == 0 {
		return false, nil, err
	}
	return true, s.fsm.Lease(name).Note, nil
}
