package session

import (
	"context"
	"time"
)

// MovePhase says whether a cluster serves, and if not, why.
type MovePhase string

const (
	MoveOpen    MovePhase = "open"      // it serves
	MoveFilling MovePhase = "restoring" // a backup, or another cluster's content, is being brought into it
	MoveClosed  MovePhase = "closed"    // its sessions are about to be moved: nothing changes until it is opened or left
	MoveMoved   MovePhase = "migrated"  // its sessions were moved: another cluster serves them
)

// Moving is where a move stands.
type Moving struct {
	Phase    MovePhase
	Origin   string    // the backup or cluster that fills this one, or has filled it; "" = none
	Target   string    // the id of the cluster that serves the sessions of a moved one
	Number   uint64    // of this filling, or of the last closing; 0 = the cluster is open
	At       time.Time // since when the cluster has not served, by its own clock; zero while it is open
	Users    int       // with an account
	Sessions int       // those whose time is over may be among them
	Meta
}

// MoveStep is one step of a move. The other fields say which kinds use them.
type MoveStep struct {
	Kind MoveStepKind
	// Number is that of the closing, for MoveReopen and MoveLeave, or of the filling, for MoveFinish. MoveReopen takes 0
	// for whatever closing is the last one.
	Number uint64
	Force  bool   // MoveReopen: see there
	Target string // MoveLeave: the id of the cluster that has the sessions
	// MoveFinish: what is being brought, and what the cluster must hold.
	Origin          string
	Users, Sessions int
}

// MoveStepKind names a step.
type MoveStepKind string

const (
	// MoveClose makes the cluster serve nobody. A closed cluster can be closed again: each time has its number.
	MoveClose MoveStepKind = "close"
	// MoveReopen lets a closed cluster serve again. With Force it also opens a moved cluster, with what it held, and one
	// that is being filled, empty.
	MoveReopen MoveStepKind = "open"
	// MoveLeave records that the target serves the sessions from now on. It comes when they are there, before MoveFinish.
	MoveLeave MoveStepKind = "leave"
	// MoveFinish lets a cluster serve that a Restore with FillForMove has filled. CodeExists: it has done so already.
	MoveFinish MoveStepKind = "finish"
)

// SealsField is what errors speak of when nodes are still deriving the keys of sealed values: ask again.
const SealsField = "seals"

// Moves close and open clusters, so that their sessions can be moved. The sessions themselves go as a backup: see
// Backups. Moves are for operators at the node's own socket (Call.Operator).
type Moves interface {
	Moving(ctx context.Context, c Call) (Moving, error)
	// Move takes a step. CodeConflict: the cluster is not where the step may be taken.
	Move(ctx context.Context, c Call, s MoveStep) (Moving, error)
}

// ErrOperatorOnly refuses what is for operators at the node's own socket.
func ErrOperatorOnly() error {
	return &Error{
		Code:    CodeForbidden,
		Message: "only an operator may do this, over the node's own Unix socket (api.socket)",
	}
}
