// Package reject has the errors with which more than one package of the state machine rejects commands. The log and
// snapshots contain no rejections, so the messages may change between releases.
package reject

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// ClusterLimit rejects a command that would exceed the fixed limit on field.
func ClusterLimit(field string) *session.Error {
	return session.TooLarge(field, "a limit of the cluster is reached: docs/configuration.md lists them")
}

// ConcurrentChange rejects a command because field has changed since the node read it.
func ConcurrentChange(field string) *session.Error {
	return &session.Error{
		Code: session.CodeConflict, Field: field,
		Message: "it was changed by a concurrent request; check its current state and try again",
	}
}

// StaleStateError is the cause of a rejection due to the proposing node's stale state. The node retries after it has
// applied the rejecting entry, so the client sees no error.
type StaleStateError fsmpb.Outdated

// Error describes what was stale.
func (o StaleStateError) Error() string {
	switch fsmpb.Outdated(o) {
	case fsmpb.Outdated_OUTDATED_POLICY:
		return "the policy's key_format or attributes were changed concurrently"
	case fsmpb.Outdated_OUTDATED_CARRIED:
		return "the attributes that the login inherits were changed concurrently"
	case fsmpb.Outdated_OUTDATED_ATTRIBUTES_LOCAL:
		return "the policy now stores attributes elsewhere"
	case fsmpb.Outdated_OUTDATED_APPLICATION:
		return "the application's settings were changed concurrently"
	}
	return "the node's state was stale"
}
