package fsm

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// A command that cannot be done is refused with the error that its caller gets. Only the result carries it: the log and
// snapshots hold no refusals, so their texts may change.

// removalPause is how long a log-in should wait for ended sessions to be removed.
const removalPause = time.Second

// Refused returns the *session.Error that a command was refused with; nil if it was done.
func Refused(r *fsmpb.Result) error {
	f := r.GetRejection()
	if f == nil {
		return nil
	}
	e := &session.Error{
		Code: session.Code(f.Code), Field: f.Field, Message: f.Message,
		RetryAfter: time.Duration(f.RetryAfterMs) * time.Millisecond,
	}
	if f.Outdated != fsmpb.Outdated_OUTDATED_UNSPECIFIED {
		e.Err = Outdated(f.Outdated)
	}
	return e
}

func refusalOf(e *session.Error) *fsmpb.Rejection {
	var o Outdated
	_ = errors.As(e.Err, &o) // else it was refused for another reason
	return &fsmpb.Rejection{
		Code:  string(e.Code),
		Field: e.Field, Message: e.Message, RetryAfterMs: e.RetryAfter.Milliseconds(), Outdated: fsmpb.Outdated(o),
	}
}

// Outdated is the cause of a refusal that comes from what the command's node did not know yet. When the node has
// applied the refusing entry it asks anew, and the caller hears nothing of it.
type Outdated fsmpb.Outdated

const (
	// OutdatedPolicy: the key format of a log-in's policy, or where it keeps attributes.
	OutdatedPolicy = Outdated(fsmpb.Outdated_OUTDATED_POLICY)
	// OutdatedCarried: the attributes that a log-in takes along from the session that it replaces.
	OutdatedCarried = Outdated(fsmpb.Outdated_OUTDATED_CARRIED)
	// OutdatedPlace: the session's attributes are the nodes' own.
	OutdatedPlace = Outdated(fsmpb.Outdated_OUTDATED_ATTRIBUTES_LOCAL)
	// OutdatedStaging: the staging area is full, or no longer holds the earlier chunks of a large command.
	OutdatedStaging = Outdated(fsmpb.Outdated_OUTDATED_STAGING)
)

// Error says what the node did not know.
func (o Outdated) Error() string {
	switch o {
	case OutdatedPolicy:
		return "the policy's key_format or attributes were changed meanwhile"
	case OutdatedCarried:
		return "the attributes that the log-in takes along were changed meanwhile"
	case OutdatedPlace:
		return "the policy keeps attributes elsewhere by now"
	}
	return "the node did not know the present state"
}

func errOutdated(o Outdated) *session.Error {
	return &session.Error{Code: session.CodeConflict, Message: o.Error() + "; ask again", Err: o}
}

// about gives an error, if there is one, the field that the command calls it by.
func about(field string, e *session.Error) *session.Error {
	if e != nil {
		e.Field = field
	}
	return e
}

func isForbidden(e *session.Error) bool { return e != nil && e.Code == session.CodeForbidden }

// errMalformed refuses what no node of this release sends.
func errMalformed() *session.Error { return errInvalid("") }

func errInvalid(field string) *session.Error {
	return session.Invalid(field, "the state machine refused this as malformed")
}

func errRole() *session.Error {
	return session.Errorf(session.CodeForbidden, "the caller's session has not the role that this needs")
}

func errLimit(field string) *session.Error {
	return session.TooLarge(field, "a limit of the cluster is reached: docs/configuration.md lists them")
}

func errChanged(field string) *session.Error {
	return about(
		field,
		session.Errorf(
			session.CodeConflict,
			"it was changed by another request meanwhile; look at its present state and ask again",
		),
	)
}

// errRemoving refuses a log-in that ended sessions are in the way of.
func errRemoving(limit string) *session.Error {
	return &session.Error{
		Code: session.CodeOverloaded, Field: limit, RetryAfter: removalPause,
		Message: "sessions that have ended still count towards this limit until they are removed, which is under way; " +
			"nothing was done",
	}
}

// errSealKeyGone refuses a value that was sealed with a key which is not known any more.
func errSealKeyGone(field string) *session.Error {
	return &session.Error{
		Code:    session.CodeConflict,
		Field:   field,
		Message: "the seal key was retired meanwhile; ask again",
	}
}

func errExists(what string) *session.Error {
	return &session.Error{Code: session.CodeExists, Field: what, Message: "there is one of this name already"}
}

func errPermanentIdle() *session.Error {
	return &session.Error{
		Code:    session.CodeConflict,
		Field:   "idle_timeout_s",
		Message: "a permanent session has no idle timeout",
	}
}

func errPolicyInUse() *session.Error {
	return &session.Error{
		Code: session.CodeConflict, Field: "policy",
		Message: "the policy is in use: sessions live under it, users name it, or it is the default one",
	}
}

// errLifetimes refuses to shorten a lifetime once more than the state remembers.
func errLifetimes() *session.Error {
	return &session.Error{
		Code: session.CodeConflict, Field: "absolute_lifetime_s",
		Message: fmt.Sprintf(
			"it was shortened %d times, and sessions of each time live still; wait until some of them end",
			maxLifetimeSteps,
		),
	}
}

// errThrottled refuses a password for which one of the counters, of a "user" or an "address", has no room.
func errThrottled(of string, perUser, perAddress *fsmpb.AttemptLimit, waitMS int64) *session.Error {
	limit := perAddress
	if of == "user" {
		limit = perUser
	}
	return session.ErrThrottled(
		of, int(limit.GetAttempts()), time.Duration(limit.GetWindowMs())*time.Millisecond,
		time.Duration(waitMS)*time.Millisecond,
	)
}

// What stands in the way of a move or a restore.

func errMove(field, text string) *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: field, Message: text}
}

// errPhase refuses a step that the present phase does not allow.
func errPhase(p Phase) *session.Error {
	switch p {
	case PhaseClosed:
		return errMove(p.String(), "the cluster is closed, because its own sessions are being moved. "+
			"To give that move up: hydrastore cluster open")
	case PhaseMoved:
		return errMove(p.String(), "the cluster's own sessions were moved to another one, which serves them. To move them "+
			"back: hydrastore migrate --drop-target. If that cluster is lost for good: hydrastore cluster open --force")
	case PhaseFilling:
		return errMove(p.String(), "the cluster is being filled by a move or a restore, and serves when that is done. "+
			"To give that up, and leave this cluster empty: hydrastore cluster open --force")
	}
	return errMove(p.String(), "no move or restore into the cluster is under way")
}

func errOverlap() *session.Error {
	return errMove("history", "another move or restore has begun since")
}

func errOrigin() *session.Error {
	return errMove("origin", "another move or restore into the cluster is under way: repeat that one, "+
		"or give it up with `hydrastore cluster open --force`")
}

func errFilled() *session.Error {
	return &session.Error{
		Code: session.CodeExists, Field: "origin", Message: "this was brought here before, and the cluster has served it " +
			"since",
	}
}

func errNotEmpty(what string) *session.Error {
	return errMove(what, "the cluster holds other "+what+" than it should. A move needs an empty cluster, "+
		"or --drop-target, which deletes what it holds")
}

func errReclosed() *session.Error {
	return errMove("closing", "the cluster was opened, or closed by another move, since")
}

// errOther refuses a record that is there already, and differs.
func errOther(field string) *session.Error {
	return errMove(
		field,
		"the cluster has one of the records already, and it is another one: the source changes while it is read",
	)
}

func errRecord(field string) *session.Error {
	if strings.HasSuffix(field, "_ms") {
		return session.Invalid(
			field,
			"a record has an impossible time, or one in this cluster's future. If the clock of the other cluster is ahead, "+
				"ask again when that time has passed",
		)
	}
	return session.Invalid(field, "a record is not possible, or does not fit the others: it fails at %q", field)
}

// movePause is what clients are told to wait while the cluster is closed: longer than for a leader.
const movePause = 10 * time.Second

// Refusal is the error for all that a cluster does not do while it is not open. An operator may have nothing but this
// message: it says why, since when, and what to do.
func (m Moving) Refusal() *session.Error {
	since := time.UnixMilli(m.AtMS).UTC().Format(time.RFC3339)
	text := "this cluster has been closed since " + since + ": "
	switch {
	case m.Phase == PhaseClosed:
		text += "its sessions are being moved to another cluster. Nothing was changed. " +
			"Operators: if the move does not go on, repeat `hydrastore migrate`, or give it up with `hydrastore cluster open`"
	case m.Phase == PhaseMoved:
		text += "its sessions were moved to cluster " + m.Target + ". Nothing was changed. " +
			"Operators: let applications use that cluster. If it never served, repeat `hydrastore migrate`"
	case IsRestore(m):
		text = "a backup has been restored into this cluster since " + since + ", and it serves nobody until that is " +
			"done. Operators: if the restore does not go on, repeat `hydrastore restore`, which begins it anew"
	default:
		text += "another cluster's sessions are being moved into it. Nothing was changed. " +
			"Operators: if the move does not go on, repeat `hydrastore migrate`, which begins it anew"
	}
	return &session.Error{Code: session.CodeUnavailable, RetryAfter: movePause, Message: text}
}
