package admin

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// Seeder creates what a new cluster lacks.
type Seeder struct {
	core          *core.Core
	fsm           *fsm.Machine
	cluster       Cluster
	hasher        *auth.Hasher
	policies      []session.Policy
	adminPassword string
	socket        string
	hasDirectory  bool
	monotonic     func() time.Duration
	logger        *slog.Logger
}

// firstAdmin is the name of the user that AdminPassword creates.
const firstAdmin = "admin"

// SeedDefaults runs on a new leader until ctx is done. It creates what the cluster lacks: the initial policies, the
// first admin, and the format level that all members support. Existing records are never overwritten. It runs these
// steps again after a migration or restore.
func (s *Seeder) SeedDefaults(ctx context.Context) {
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
func (s *Seeder) trySeedDefaults(ctx context.Context) error {
	if err := s.raiseFormatLevel(ctx); err != nil { // first, because the other commands may need the level
		return err
	}
	if err := s.seedAdmin(ctx); err != nil {
		return err
	}
	for _, p := range sortDefaultPolicyLast(s.policies) {
		if err := seedPolicy(ctx, s.core, s.fsm, p); err != nil {
			return err
		}
	}
	return nil
}

// seedPolicy creates a policy unless the cluster has one of that name.
func seedPolicy(ctx context.Context, c *core.Core, m *fsm.Machine, p session.Policy) error {
	if _, known := m.Policy(p.Name); known {
		return nil
	}
	put := fsm.ReplacePolicyCommand(p)
	put.Mode, put.Caller = fsmpb.PutPolicy_MODE_CREATE, &fsmpb.Caller{System: true}
	return c.WriteUnlessExists(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: put}})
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
func (s *Seeder) logServingStateChange(rejection error) {
	if rejection == nil {
		s.logger.Info("the cluster serves its sessions again")
		return
	}
	s.logger.Warn("the cluster rejects all requests", slog.Any("cause", rejection))
}

func (s *Seeder) seedAdmin(ctx context.Context) error {
	if s.adminPassword == "" || s.fsm.HasAdmin() {
		return nil
	}
	hash, err := s.hasher.Hash(ctx, s.adminPassword)
	if err != nil {
		return err
	}
	return s.core.WriteUnlessExists(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutUser{PutUser: &fsmpb.PutUser{
		Name: firstAdmin, Mode: fsmpb.PutUser_MODE_BOOTSTRAP_ADMIN, PasswordHash: &hash,
		Caller: &fsmpb.Caller{System: true},
	}}})
}

// noAdminWarnInterval is the time between two warnings that the cluster has no admin.
const noAdminWarnInterval = 10 * time.Minute

// warnIfNoAdmin logs that the cluster has no admin and how to create one. It returns the monotonic time of the next
// check. It logs nothing if an LDAP directory is configured, because its groups can grant the admin role.
func (s *Seeder) warnIfNoAdmin(next time.Duration) time.Duration {
	now := s.monotonic()
	if now < next || s.fsm.HasAdmin() || s.hasDirectory {
		return next
	}
	s.logger.Warn("the cluster has no admin to manage its users and policies",
		slog.String("make_one", "hydrastore user add admin --role admin --socket "+s.socket))
	return now + noAdminWarnInterval
}
