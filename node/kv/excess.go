package kv

import (
	"context"
	"fmt"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/batching"
)

// EvictExcess evicts up to about 1 MiB from each application that exceeds its share of the memory budget, as far as its
// settings allow and memory is short. more is false if there was no such application, or during a migration. Several
// nodes may call it at once. Errors: those of a write.
func (s *Service) EvictExcess(ctx context.Context) (more bool, err error) {
	if s.core.CheckNotMigrating() != nil {
		return false, nil
	}
	applications := s.fsm.ApplicationsWithEvictableExcess()
	for _, name := range applications {
		if err := s.evictExcessOf(ctx, name); err != nil {
			return true, fmt.Errorf("evict keys of %s: %w", name, err)
		}
	}
	return len(applications) > 0, nil
}

func (s *Service) evictExcessOf(ctx context.Context, application string) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	seed, err := s.newRandomSeed()
	if err != nil {
		return err
	}
	evict := &fsmpb.Transaction{Operations: []*fsmpb.Operation{{Name: fsm.OpEvictExcess}}, Seed: seed}
	command := &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: &fsmpb.Transact{
		Caller: &fsmpb.Caller{System: true}, Application: application, Transactions: []*fsmpb.Transaction{evict},
	}}}
	result, index, err := s.core.Submit(batching.WithWork(ctx, fsm.MaxPipelineWork.Duration()), command)
	if err != nil {
		return err
	}
	for _, out := range result.GetTransact().GetOutcomes() {
		if out.Error != "" {
			return keyspace.Error(out.Error)
		}
	}
	return s.log.WaitApplied(ctx, index)
}
