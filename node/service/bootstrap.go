package service

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// firstAdmin is the name of the user that AdminPassword creates.
const firstAdmin = "admin"

// SeedDefaults runs on a new leader until ctx is done. It creates what the cluster lacks: the initial policies, the
// first admin, and the format level that all members support. Existing records are never overwritten. It runs these
// steps again after a migration or restore.
func (s *Service) SeedDefaults(ctx context.Context) {
	isOpen, warn := true, time.Duration(0)
	for seeded := uint64(0); ctx.Err() == nil; {
		if rejection := s.core.CheckNotMigrating(); (rejection == nil) != isOpen {
			isOpen = rejection == nil
			s.logServingStateChange(rejection)
		}
		if history := s.fsm.RestoreGeneration(); history != seeded && s.core.CheckNotMigrating() == nil {
			err := s.trySeedDefaults(ctx)
			if err == nil && s.fsm.FormatLevel() >= fsm.SupportedFormatLevel {
				seeded = history
			}
			if err != nil && ctx.Err() == nil {
				s.logger.Warn("the initial policies and the first admin are not written yet, so logins may fail; retrying",
					slog.Any("error", err))
			}
		}
		if seeded != 0 && seeded == s.fsm.RestoreGeneration() {
			warn = s.warnIfNoAdmin(warn)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
}

// trySeedDefaults creates the initial policies and the first admin if they are missing. It writes the policy "default"
// last, because Ready treats that as the sign of completion; a ready node thus always has its admin.
func (s *Service) trySeedDefaults(ctx context.Context) error {
	if err := s.upgradeLogFormatLevel(ctx); err != nil { // first, because the other commands may need the level
		return err
	}
	if err := s.seedAdmin(ctx); err != nil {
		return err
	}
	for _, p := range sortDefaultPolicyLast(s.config.Policies) {
		if err := s.seedPolicy(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// seedPolicy creates a policy unless the cluster has one of that name.
func (s *Service) seedPolicy(ctx context.Context, p session.Policy) error {
	if _, known := s.fsm.Policy(p.Name); known {
		return nil
	}
	put := fsm.ReplacePolicyCommand(p)
	put.Mode, put.Caller = fsmpb.PutPolicy_MODE_CREATE, &fsmpb.Caller{System: true}
	return s.submitUnlessExists(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: put}})
}

func sortDefaultPolicyLast(policies []session.Policy) []session.Policy {
	return slices.SortedStableFunc(slices.Values(policies), func(a, b session.Policy) int {
		return policySortRank(a) - policySortRank(b)
	})
}

func policySortRank(p session.Policy) int {
	if p.Name == session.DefaultPolicyName {
		return 1
	}
	return 0
}

// logServingStateChange logs that the cluster has stopped or resumed serving.
func (s *Service) logServingStateChange(rejection error) {
	if rejection == nil {
		s.logger.Info("the cluster serves its sessions again")
		return
	}
	s.logger.Warn("the cluster rejects all requests", slog.Any("cause", rejection))
}

func (s *Service) seedAdmin(ctx context.Context) error {
	if s.config.AdminPassword == "" || s.fsm.HasAdmin() {
		return nil
	}
	hash, err := s.config.Hasher.Hash(ctx, s.config.AdminPassword)
	if err != nil {
		return err
	}
	return s.submitUnlessExists(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{
		Name: firstAdmin, Mode: fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN, PasswordHash: &hash,
		Caller: &fsmpb.Caller{System: true},
	}}})
}

// upgradeLogFormatLevel raises the format level to the lowest one that the members have announced, so that an old node
// never receives an entry that it cannot apply.
func (s *Service) upgradeLogFormatLevel(ctx context.Context) error {
	level := min(fsm.SupportedFormatLevel, commonFormatLevel(s.cluster.Members()))
	if level <= s.fsm.FormatLevel() {
		return nil // SeedDefaults retries until the cluster has this release's level
	}
	return s.submitUnlessExists(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_SetFormatLevel{SetFormatLevel: &fsmpb.SetFormatLevel{Level: level}}},
	)
}

// commonFormatLevel returns the highest level that all members support. It is 0 while one of them has not announced its
// level, and while the members are unknown, as they are on a server that has not reached its store yet.
func commonFormatLevel(members []session.Member) (level uint32) {
	for i, m := range members {
		if i == 0 || m.FormatLevel < level {
			level = m.FormatLevel
		}
	}
	return level
}

func (s *Service) submitUnlessExists(ctx context.Context, c *fsmpb.Command) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if _, _, err := s.core.Submit(ctx, c); session.CodeOf(err) != session.CodeExists {
		return err
	}
	return nil
}
