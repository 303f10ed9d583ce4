package entry

import (
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/appdb"
)

// isValidWithoutReflection reports whether c is a typical login, touch or Redis write that ValidateMessage would
// accept. It avoids reflection, which takes longer than applying such a command. Tests corrupt every field to verify
// that no check is missing here.
func isValidWithoutReflection(c *fsmpb.Command) bool {
	switch k := c.Kind.(type) {
	case *fsmpb.Command_CreateSession:
		return isValid(c) && isValidLogin(k.CreateSession)
	case *fsmpb.Command_TouchSession:
		return isValid(c) && isValid(k.TouchSession) && isValidCaller(k.TouchSession.Caller)
	case *fsmpb.Command_TouchBatch:
		return isValid(c) && isValid(k.TouchBatch) && all(k.TouchBatch.Touches, isValidTouch)
	case *fsmpb.Command_Transact:
		return isValid(c) && isValidTransact(k.Transact)
	}
	return false
}

// isValid reports whether a message has no unknown fields of its own, and the given strings are UTF-8.
func isValid(m proto.Message, strings ...string) bool {
	return !hasUnknownFields(m) && all(strings, utf8.ValidString)
}

func all[T any](values []T, ok func(T) bool) bool {
	for _, v := range values {
		if !ok(v) {
			return false
		}
	}
	return true
}

func isValidLogin(m *fsmpb.CreateSession) bool {
	switch {
	case m.External != nil || len(m.Carried) > 0:
		return false
	case m.Idempotency != nil && !isValid(m.Idempotency):
		return false
	case m.Attempt != nil && !isValid(m.Attempt):
		return false
	}
	return isValid(m, m.User, m.Policy, m.UserAgent, m.Label, m.Audience) &&
		isValidCaller(m.Caller) &&
		all(m.Attributes, func(a *fsmpb.Attribute) bool { return isValid(a, a.Name) })
}

func isValidCaller(c *fsmpb.Caller) bool { return c == nil || (c.Verified == nil && isValid(c)) }

func isValidTouch(t *fsmpb.Touch) bool {
	if t.Timestamps == nil {
		return isValid(t)
	}
	isValidChange := func(c *fsmpb.TimestampChange) bool { return isValid(c) }
	return isValid(t) && isValid(t.Timestamps) && all(t.Timestamps.Changes, isValidChange)
}

func isValidTransact(m *fsmpb.Transact) bool {
	return len(m.Incidents) == 0 && isValid(m, m.Application) && isValidCaller(m.Caller) &&
		all(m.Transactions, isValidTransaction)
}

func isValidTransaction(tx *fsmpb.Transaction) bool {
	isValidWatch := func(w *fsmpb.Watch) bool { return isValid(w) }
	return isValid(tx) && all(tx.Watches, isValidWatch) && all(tx.Operations, isValidOperation)
}

func isValidOperation(op *fsmpb.Operation) bool {
	isValidHint := func(h *fsmpb.OwnerHint) bool { return isValid(h, h.Owner) }
	return isValid(op, op.Name) && appdb.IsKnownOperation(op.Name) && all(op.Hints, isValidHint)
}
