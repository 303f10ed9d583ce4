package authn

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// recheckLease keeps the other nodes from asking the directories about the same users.
	recheckLease     = "directory recheck"
	recheckLeaseTime = time.Minute
	// recheckBatch is so small that a batch ends within the lease, even if each user takes the default timeout.
	recheckBatch = 16
	// recheckPoll is how often an idle node looks for users who are due.
	recheckPoll = time.Second
)

// Rechecks asks the directories that have a search account whether their users may keep their sessions. It asks about
// one user at a time, so that logins keep the other connections.
type Rechecks struct {
	core        *core.Core
	fsm         *fsm.Machine
	nodeID      func() string
	logger      *slog.Logger
	directories []auth.Rechecker
}

// NewRechecks returns the rechecks of a node.
func NewRechecks(c Config, nodeID func() string) *Rechecks {
	r := &Rechecks{core: c.Core, fsm: c.FSM, nodeID: nodeID, logger: c.Logger}
	for _, a := range c.Authenticators {
		if d, ok := a.(auth.Rechecker); ok && d.RecheckInterval() > 0 {
			r.directories = append(r.directories, d)
		}
	}
	return r
}

// RunRechecks calls RecheckDueUsers until ctx is done. It returns at once if no directory has a search account.
func (r *Rechecks) RunRechecks(ctx context.Context) {
	for len(r.directories) > 0 {
		if err := r.RecheckDueUsers(ctx); err != nil {
			r.logger.Debug("failed to record the rechecks of directory users; retrying", slog.Any("error", err))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(recheckPoll):
		}
	}
}

// RecheckDueUsers rechecks the users who are due now, unless another node does. It returns an error only if the log is
// unavailable.
func (r *Rechecks) RecheckDueUsers(ctx context.Context) error {
	for dueMS := r.core.NowMS(); len(r.directories) > 0 && len(r.fsm.UsersToRecheck(dueMS, 1)) > 0; {
		held, _, err := r.core.AcquireLease(ctx, r.nodeID(), recheckLease, recheckLeaseTime, nil)
		if !held {
			return err
		}
		if err := r.recheckAll(ctx, r.fsm.UsersToRecheck(dueMS, recheckBatch)); err != nil {
			return err
		}
		if err := r.catchUp(ctx); err != nil { // so that these users are no longer due here
			return err
		}
	}
	return nil
}

func (r *Rechecks) catchUp(ctx context.Context) error {
	ctx, cancel := r.core.WithTimeout(ctx)
	defer cancel()
	return r.core.CatchUp(ctx)
}

func (r *Rechecks) recheckAll(ctx context.Context, users []string) error {
	var firstFailure error
	for _, user := range users {
		c, failure := r.recheck(ctx, user)
		firstFailure = cmp.Or(firstFailure, failure)
		if err := cmp.Or(ctx.Err(), r.record(ctx, c)); err != nil {
			return err
		}
	}
	if firstFailure != nil {
		r.logger.Warn("cannot revalidate the users of a directory; their sessions end within confirmation_lifetime",
			slog.Any("error", firstFailure))
	}
	return nil
}

// recheck asks the user's directories in order, until one confirms the user. The user is refused only if all refuse.
// failure is the cause of an unknown outcome.
func (r *Rechecks) recheck(ctx context.Context, user string) (c *fsmpb.RecheckUser, failure error) {
	c = &fsmpb.RecheckUser{User: user, StartedMs: r.core.NowMS(), Outcome: fsmpb.RecheckUser_OUTCOME_REFUSED}
	for _, d := range auth.AuthenticatorsFor(r.directories, user) {
		granted, err := d.Recheck(ctx, user)
		c.NextMs = r.core.NowMS() + d.RecheckInterval().Milliseconds()
		switch {
		case err == nil:
			confirmed := auth.Result{GrantedPermissions: granted, External: true}
			c.Outcome, c.Policies = fsmpb.RecheckUser_OUTCOME_CONFIRMED, granted.Policies
			c.Roles, c.Claims = GrantedRoles(confirmed), GrantedClaims(confirmed, c.StartedMs)
			return c, nil
		case errors.Is(err, auth.ErrNotAllowed):
			c.Outcome = fsmpb.RecheckUser_OUTCOME_NOT_ALLOWED
			if session.CodeOf(err) == session.CodeTooLarge { // the audit log shows only not_allowed
				r.logger.Warn("a directory user exceeds a limit", slog.String("user", user), slog.Any("error", err))
			}
		case !errors.Is(err, auth.ErrRejected):
			failure = cmp.Or(failure, err)
		}
	}
	if failure != nil {
		c.Outcome = fsmpb.RecheckUser_OUTCOME_UNKNOWN
	}
	return c, failure
}

func (r *Rechecks) record(ctx context.Context, c *fsmpb.RecheckUser) error {
	ctx, cancel := r.core.WithTimeout(ctx)
	defer cancel()
	_, err := r.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RecheckUser{RecheckUser: c}})
	return err
}
