package cluster

import (
	"errors"
	"fmt"
)

// Code identifies a failure and is stable across releases and nodes. Peer RPC responses carry it.
type Code string

// Error codes.
const (
	// CodeNotLeader means that this node is not the leader, or not in the requested Raft term. The proposal or change is
	// definitely not in the log.
	CodeNotLeader Code = "not_leader"
	// CodeOutcomeUnknown means that leadership or the response was lost during a change, which may or may not take effect.
	CodeOutcomeUnknown Code = "outcome_unknown"
	// CodeNoLeader means that no leader was known or reachable before the deadline.
	CodeNoLeader Code = "no_leader"
	// CodeNoCluster means that this node does not belong to a cluster yet.
	CodeNoCluster Code = "no_cluster"
	// CodeClosed means that this Cluster has been shut down.
	CodeClosed Code = "closed"
	// CodeUnknownNode means that no member has this id.
	CodeUnknownNode Code = "unknown_node"
	// CodeRemoved means that the node was removed from the cluster. It can rejoin only with an empty data directory, under
	// a new id.
	CodeRemoved Code = "removed"
	// CodeQuorum means that the change would lose quorum or leave fewer voters than bootstrap_expect.
	CodeQuorum Code = "quorum"
	// CodeConflict means that the change conflicts with a live member or another cluster: a name or address is in use, or
	// the cluster id differs.
	CodeConflict Code = "conflict"
	// CodeSettingsMismatch means that the joining node's Config.SharedSettings differ from the cluster's.
	CodeSettingsMismatch Code = "terms"
	// CodeDuplicateID means that another process runs with this node's id, from a copied data directory.
	CodeDuplicateID Code = "copy"
	// CodeInvalid means that the request is invalid.
	CodeInvalid Code = "invalid"
)

// Error is a failure with a stable code. Every cluster-related error of this package is or wraps one; context errors do
// not.
type Error struct {
	// Code is the machine-readable cause.
	Code Code
	// Message is human-readable and says what to do next, if known.
	Message string
	// Err is the cause, if any.
	Err error
}

// Error returns the message followed by the cause.
func (e *Error) Error() string {
	if e.Err != nil {
		return fmt.Sprintf("%s: %v", e.Message, e.Err)
	}
	return e.Message
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target is an *Error with the same code, so that
// errors.Is(err, ErrNotLeader) holds for every error of that code.
func (e *Error) Is(target error) bool {
	var t *Error
	return errors.As(target, &t) && t.Code == e.Code
}

// Sentinel errors for use with errors.Is.
var (
	ErrNotLeader        = &Error{Code: CodeNotLeader, Message: "this node is not the leader"}
	ErrOutcomeUnknown   = &Error{Code: CodeOutcomeUnknown, Message: "the outcome is unknown"}
	ErrNoLeader         = &Error{Code: CodeNoLeader, Message: "no leader is known"}
	ErrNoCluster        = &Error{Code: CodeNoCluster, Message: "this node belongs to no cluster yet"}
	ErrClosed           = &Error{Code: CodeClosed, Message: "the cluster is shut down on this node"}
	ErrUnknownNode      = &Error{Code: CodeUnknownNode, Message: "no member has this id"}
	ErrRemoved          = &Error{Code: CodeRemoved, Message: "this node has been removed from the cluster"}
	ErrSettingsMismatch = &Error{
		Code: CodeSettingsMismatch, Message: "this node's shared settings differ from the cluster's",
	}
	ErrDuplicateID = &Error{Code: CodeDuplicateID, Message: "another process runs with the id of this node"}
	ErrQuorum      = &Error{Code: CodeQuorum, Message: "the change would lose quorum"}
	ErrConflict    = &Error{Code: CodeConflict, Message: "the change conflicts with a live member"}
	ErrInvalid     = &Error{Code: CodeInvalid, Message: "the request is invalid"}
)

// newError returns an *Error with a formatted message.
func newError(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// wrapError returns an *Error with a formatted message and a cause.
func wrapError(code Code, cause error, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...), Err: cause}
}
