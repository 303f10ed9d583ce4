package authn

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/loglimit"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// recheckPageSize is the number of due sessions that are read with one hold of the state's lock.
	recheckPageSize = 64
	// recheckPoll is how often an idle node looks for users who are due.
	recheckPoll = time.Second
)

// Rechecks asks the directories that have a search account whether their users may keep their sessions. Each directory
// has its own goroutine and lease, so that its outage delays no other.
type Rechecks struct{ directories []*directoryRechecks }

// directoryRechecks asks a directory about one user at a time, so that logins keep the other connections.
type directoryRechecks struct {
	core           *core.Core
	fsm            *fsm.Machine
	directory      auth.Rechecker
	authenticators []auth.Authenticator // all of the node
	lease          *core.TaskLease
	logger         *slog.Logger
	warnings       loglimit.Limiter
}

// NewRechecks returns the rechecks of a node.
func NewRechecks(c Config, cluster core.Membership) *Rechecks {
	r := &Rechecks{}
	for _, a := range c.Authenticators {
		if d, ok := a.(auth.Rechecker); ok && d.RecheckInterval() > 0 {
			r.directories = append(r.directories, &directoryRechecks{
				core: c.Core, fsm: c.FSM, directory: d, authenticators: c.Authenticators,
				lease:  c.Core.NewTaskLease("recheck "+d.Name(), cluster),
				logger: c.Logger.With(slog.String("directory", d.Name())),
			})
		}
	}
	return r
}

// RunRechecks rechecks users until ctx is done. It returns at once if no directory has a search account.
func (r *Rechecks) RunRechecks(ctx context.Context) {
	var running sync.WaitGroup
	for _, d := range r.directories {
		running.Go(func() { d.run(ctx) })
	}
	running.Wait()
}

// RecheckDueUsers rechecks the users who are due now, unless another node does. It returns an error only if the log is
// unavailable, or if it is short of space and the rechecks have used their share.
func (r *Rechecks) RecheckDueUsers(ctx context.Context) error {
	for _, d := range r.directories {
		if err := d.recheckDueUsers(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *directoryRechecks) run(ctx context.Context) {
	for {
		if err := r.recheckDueUsers(ctx); err != nil && ctx.Err() == nil {
			r.warn("cannot revalidate the users of a directory, because the log takes no results; it is repeated", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(recheckPoll):
		}
	}
}

func (r *directoryRechecks) recheckDueUsers(ctx context.Context) error {
	for users := range r.fsm.UsersToRecheck(r.core.NowMS(), recheckPageSize) {
		users = slices.DeleteFunc(users, r.belongsToOtherDirectory)
		if len(users) == 0 {
			continue
		}
		for _, user := range users {
			if held, err := r.lease.Hold(ctx); !held {
				return err
			}
			if err := r.core.TakeShareOfReserve(batching.RecheckFlow(), contract.MaxUserInfoBytes); err != nil {
				return err
			}
			if err := r.record(ctx, r.recheck(ctx, user)); err != nil {
				return err
			}
		}
		if err := r.catchUp(ctx); err != nil { // so that the further sessions of these users are no longer due here
			return err
		}
	}
	return nil
}

func (r *directoryRechecks) belongsToOtherDirectory(user string) bool {
	return auth.AuthenticatorFor(r.authenticators, user).Name() != r.directory.Name()
}

func (r *directoryRechecks) catchUp(ctx context.Context) error {
	ctx, cancel := r.core.WithTimeout(ctx)
	defer cancel()
	return r.core.CatchUp(ctx)
}

// recheck asks the directory about a user, and returns the command that records the outcome.
func (r *directoryRechecks) recheck(ctx context.Context, user string) *fsmpb.RecheckUser {
	c := &fsmpb.RecheckUser{User: user, StartedMs: r.core.NowMS()}
	granted, err := r.directory.Recheck(ctx, user)
	c.NextMs = r.core.NowMS() + r.directory.RecheckInterval().Milliseconds()
	switch {
	case err == nil:
		confirmed := auth.Result{GrantedPermissions: granted, External: true}
		c.Outcome, c.Policies = fsmpb.RecheckUser_OUTCOME_CONFIRMED, granted.Policies
		c.Roles, c.Claims = GrantedRoles(confirmed), GrantedClaims(confirmed, c.StartedMs)
	case errors.Is(err, auth.ErrNotAllowed):
		c.Outcome = fsmpb.RecheckUser_OUTCOME_NOT_ALLOWED
		if session.CodeOf(err) == session.CodeTooLarge { // the audit log shows only not_allowed
			r.logger.Warn("a directory user exceeds a limit", slog.String("user", user), slog.Any("error", err))
		}
	case errors.Is(err, auth.ErrRejected):
		c.Outcome = fsmpb.RecheckUser_OUTCOME_REFUSED
	default:
		c.Outcome = fsmpb.RecheckUser_OUTCOME_UNKNOWN
		r.lease.RecordFailure()
		if ctx.Err() == nil {
			r.warn("cannot revalidate the users of a directory; their sessions end within confirmation_lifetime", err)
		}
	}
	return c
}

func (r *directoryRechecks) record(ctx context.Context, c *fsmpb.RecheckUser) error {
	if err := ctx.Err(); err != nil { // the shutdown may have caused the outcome
		return err
	}
	ctx, cancel := r.core.WithTimeout(ctx)
	defer cancel()
	_, err := r.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RecheckUser{RecheckUser: c}})
	return err
}

func (r *directoryRechecks) warn(message string, err error) {
	r.warnings.Log(r.logger, slog.LevelWarn, message, message, slog.Any("error", err))
}
