package backup

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/backup"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// restorePatience is how long a restore waits for a majority, or for nodes that derive the keys of sealed values.
	restorePatience = 5 * time.Minute
	restorePause    = 100 * time.Millisecond
	// commandsAhead is how many commands are made while another one is on its way.
	commandsAhead = 2
)

// restore fills the cluster with the state of a backup:
//
//  1. It begins a filling. The log drops all that the cluster holds, and the cluster serves nobody.
//  2. It sends policies, users and sessions through the log, in entries of bounded size.
//  3. It ends the filling. The cluster serves again, under a new history. A move does this by a step of its own.
//
// A restore that dies between 1 and 3 leaves a cluster that serves nobody. The next restore begins anew.
type restore struct {
	manager *Manager
	content *backup.Content
	seals   []fsm.SealKey
	move    session.RestoreMove
	origin  string
	// history is that in which the restore was asked for. If another one begins or ends meanwhile, this one is refused: it
	// must not undo what has been done since.
	history uint64

	regained []session.RegainedAccess // set by run
}

func (r *restore) run(ctx context.Context) error {
	if r.move == "" {
		r.regained = r.content.RegainedAccess(r.manager.fsm)
	}
	into, err := r.begin(ctx)
	if err != nil || r.move == session.CheckForMove {
		return err
	}
	r.manager.config.Logger.Info("a backup is being restored: the cluster serves nobody meanwhile")
	for _, a := range r.regained { // now, because a repeated restore has nothing left to compare with
		r.manager.config.Logger.Warn("an account regains access by the restore",
			"user", a.User, "reasons", a.Reasons, "session_id", a.SessionID)
	}
	if err = r.fill(ctx, into); err == nil {
		err = r.finish(ctx)
	}
	if err != nil {
		return r.brokenOff(err)
	}
	if r.move == "" {
		r.manager.config.Logger.Info("a backup is restored: the cluster serves again")
	}
	return nil
}

// brokenOff says what a restore has left behind.
func (r *restore) brokenOff(err error) error {
	if session.CodeOf(err) == session.CodeConflict && !r.begun() {
		return session.Errorf(session.CodeConflict, "this restore was given up: another move or restore has begun since, "+
			"the cluster was opened, or the store has lost what had come")
	}
	cause := &session.Error{Code: session.CodeUnavailable, Message: err.Error()}
	errors.As(err, &cause)
	return &session.Error{
		Code: cause.Code, Field: cause.Field, Err: cause.Err,
		Message: "the restore broke off, and the cluster serves nobody until one succeeds. Repeat it. Cause: " +
			cause.Message,
	}
}

// begin asks all nodes, before anything is changed, whether they can open what is sealed in the backup. It returns what
// the cluster says of the filling.
func (r *restore) begin(ctx context.Context) (fsm.Moving, error) {
	m := r.manager
	err := r.insist(ctx, func(ctx context.Context) error {
		if err := m.config.Sealing.OpensEverywhere(ctx, r.seals); err != nil {
			return err
		}
		if _, err := m.core.ReadDuringMigration(ctx, session.Call{}); err != nil {
			return err
		}
		begin := r.content.Begin(r.history)
		switch {
		case r.move == session.CheckForMove:
			return m.fsm.MayBeFilled(begin.GetBeginImport())
		case r.begun(): // by an earlier attempt, whose answer was lost
			return nil
		}
		_, _, err := m.throughLog(ctx, begin)
		return err
	})
	into := m.fsm.Moving()
	into.Filling = r.history + 1 // another one may have begun since: then the log refuses what this one sends
	return into, err
}

// begun reports whether this restore fills the cluster.
func (r *restore) begun() bool {
	now := r.manager.fsm.Moving()
	return now.Phase == fsm.PhaseFilling && now.Origin == r.origin && now.Filling == r.history+1
}

// fill makes the next commands while one is on its way: the log takes them one after the other, because sessions come
// in their order. Records that are there already are passed over.
func (r *restore) fill(ctx context.Context, into fsm.Moving) error {
	making, stop := context.WithCancel(ctx)
	commands, made := make(chan *fsmpb.Command, commandsAhead), make(chan error, 1)
	go func() {
		defer close(commands)
		// The margin keeps commands of small records within one entry.
		made <- r.content.Fill(into, r.manager.config.CommandBytes/3*2, func(c *fsmpb.Command) error {
			select {
			case commands <- c:
				return nil
			case <-making.Done():
				return making.Err()
			}
		})
	}()
	var err error
	for c := range commands {
		if err != nil {
			continue
		}
		if err = r.step(ctx, c); err != nil {
			stop()
		}
	}
	stop()
	return cmp.Or(err, <-made)
}

// finish returns when every member can open what is sealed, and the cluster serves.
func (r *restore) finish(ctx context.Context) error {
	waiting, cancel := context.WithTimeout(ctx, restorePatience)
	defer cancel()
	if err := r.manager.awaitSealKeys(waiting); err != nil || r.move != "" { // session.MoveFinish does the rest
		return err
	}
	err := r.step(ctx, r.content.Finish())
	if session.CodeOf(err) == session.CodeExists {
		return nil // an earlier attempt, whose answer did not come, has done it
	}
	return err
}

func (r *restore) step(ctx context.Context, c *fsmpb.Command) error {
	return r.insist(ctx, func(ctx context.Context) error {
		_, _, err := r.manager.throughLog(ctx, c)
		return err
	})
}

// insist repeats what failed for want of a leader, or because it takes time.
func (r *restore) insist(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, restorePatience)
	defer cancel()
	for {
		limited, cancel := r.manager.core.WithTimeout(ctx)
		err := try(limited)
		cancel()
		switch session.CodeOf(err) {
		case session.CodeNoQuorum, session.CodeOverloaded, session.CodeUnavailable, session.CodeOutcomeUnknown:
		default:
			return err
		}
		select {
		case <-time.After(restorePause):
		case <-ctx.Done():
			return err
		}
	}
}
