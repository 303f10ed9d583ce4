package service

import (
	"context"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
)

// Lease makes this server, whose id is given, the only one that has a lease, until d from now. While another one has it
// nothing is written. note is kept with the lease for whoever has it next; nil leaves the present one. It returns that.
func (s *Service) Lease(
	ctx context.Context, self, name string, d time.Duration, note []byte,
) (held bool, noted []byte, err error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := s.core.CheckOpen(); err != nil {
		return false, nil, err
	}
	if now := s.fsm.Lease(name); now.Node != self && now.EndMS > s.core.NowMS() {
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
