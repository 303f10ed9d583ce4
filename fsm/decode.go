package fsm

import (
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/schema"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxEntryBytes bounds the size of a log entry. Nodes propose at most a quarter of this, plus one oversized command.
	MaxEntryBytes = 1 << 20
	// MaxEntryCommands bounds the commands of an entry; nodes propose far fewer.
	MaxEntryCommands = 1 << 15
	// MaxEndsOfEntry bounds the number of expired or revoked sessions that an entry may ask to remove.
	MaxEndsOfEntry = 4096
	// MaxClockMS is the last millisecond of the year 9999, so adding a timeout to a timestamp cannot overflow.
	MaxClockMS = 253402300799999
)

//go:embed format_levels.txt
var formatLevelsFile string

var formatLevels = sync.OnceValue(func() schema.Levels { return schema.ParseLevels(formatLevelsFile) })

// ValidateCommand returns an error if c would stop a node, or if some member may run a release that cannot apply it. A
// log must not append such a command. Errors: CodeConflict if c needs a higher format level than the cluster has,
// CodeInvalid for a string that is not UTF-8, and CodeInternal for a command that no release can decode.
func (m *Machine) ValidateCommand(c *fsmpb.Command) error {
	if err := validateCommandEncoding(c); errors.Is(err, errInvalidUTF8) {
		return session.Invalid("", "the request contains text that is not valid UTF-8")
	} else if err != nil {
		return contract.ErrInternal("validate command", err)
	}
	if level := m.FormatLevel(); level < SupportedFormatLevel {
		if element := formatLevels().FindUnavailable(c.ProtoReflect(), level); element != "" {
			return ErrUpgradeIncomplete("the request uses "+element+", which", level)
		}
	}
	return nil
}

// ErrUpgradeIncomplete returns the CodeConflict error for a subject, such as "the backup", that needs more than the
// cluster's format level.
func ErrUpgradeIncomplete(subject string, level uint32) *session.Error {
	return session.Errorf(session.CodeConflict,
		"%s needs a higher format level than the cluster's (%d): upgrade all nodes, then retry", subject, level)
}

// decodeEntry decodes and validates a whole entry before anything is applied. After an error the node must stop,
// because it cannot know the entry's effect on other nodes.
func decodeEntry(data []byte, level uint32) (*fsmpb.Entry, int, error) {
	if len(data) > MaxEntryBytes {
		return nil, 0, fmt.Errorf("entry has %d bytes, at most %d are allowed", len(data), MaxEntryBytes)
	}
	entry := &fsmpb.Entry{}
	if err := entry.UnmarshalVT(data); err != nil {
		return nil, 0, fmt.Errorf("entry is no protobuf entry: %w", err)
	}
	switch l := entry.FormatLevel; {
	case l > SupportedFormatLevel:
		return nil, 0, fmt.Errorf(
			"entry has format level %d, this release supports %d: install a newer release on this node",
			l,
			SupportedFormatLevel,
		)
	case l == 0 || l > level:
		return nil, 0, fmt.Errorf("entry has format level %d, the cluster is at %d", l, level)
	case !validTime(entry.ClockMs):
		return nil, 0, fmt.Errorf("entry has the clock %d, outside of 0 to %d", entry.ClockMs, int64(MaxClockMS))
	case entry.MaxRemovals > MaxEndsOfEntry:
		return nil, 0, fmt.Errorf(
			"entry asks to remove %d sessions, at most %d are allowed",
			entry.MaxRemovals,
			MaxEndsOfEntry,
		)
	case hasUnknownFields(entry):
		return nil, 0, errUnknownField("entry")
	}
	commands := 0
	for _, b := range entry.Batches {
		if hasUnknownFields(b) {
			return nil, 0, errUnknownField("batch")
		}
		if !utf8.ValidString(b.OriginNode) {
			return nil, 0, errInvalidUTF8
		}
		if commands += len(b.Commands); commands > MaxEntryCommands {
			return nil, 0, fmt.Errorf("entry has more than %d commands", MaxEntryCommands)
		}
		for _, c := range b.Commands {
			if err := validateCommandEncoding(c); err != nil {
				return nil, 0, err
			}
		}
	}
	return entry, commands, nil
}

func validTime(ms int64) bool { return ms >= 0 && ms <= MaxClockMS }

var errInvalidUTF8 = errors.New("entry is no protobuf entry: a string is not UTF-8")

func errUnknownField(where string) error {
	return fmt.Errorf("%s holds a field that this release does not know: install a newer release on this node", where)
}

func hasUnknownFields(m proto.Message) bool { return len(m.ProtoReflect().GetUnknown()) > 0 }

// validateCommandEncoding rejects a command that a newer release may understand and this one does not.
func validateCommandEncoding(c *fsmpb.Command) error {
	if c.Kind == nil {
		if c.Ignorable {
			return nil // regardless of its other fields
		}
		return errors.New("command is of a kind that this release does not know: install a newer release on this node")
	}
	if level := c.GetSetFormatLevel().GetLevel(); level > SupportedFormatLevel {
		return fmt.Errorf(
			"cluster moves to format level %d, this release supports %d: install a newer release on this node",
			level, SupportedFormatLevel,
		)
	}
	if isValidWithoutReflection(c) {
		return nil
	}
	return validateProtoMessage(c.ProtoReflect())
}

// validateProtoMessage rejects unknown fields, unknown Redis commands and invalid UTF-8 at any depth. The vtprotobuf
// decoder accepts all three.
func validateProtoMessage(m protoreflect.Message) (err error) {
	if len(m.GetUnknown()) > 0 {
		return errUnknownField("command")
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if !f.IsList() {
			err = validateProtoFieldValue(f, v)
			return err == nil
		}
		for i := 0; i < v.List().Len() && err == nil; i++ {
			err = validateProtoFieldValue(f, v.List().Get(i))
		}
		return err == nil
	})
	if op, ok := m.Interface().(*fsmpb.Operation); ok && err == nil && !isKnownOperation(op.Name) {
		return errUnknownField("command")
	}
	return err
}

func validateProtoFieldValue(f protoreflect.FieldDescriptor, v protoreflect.Value) error {
	switch {
	case f.Kind() == protoreflect.MessageKind:
		return validateProtoMessage(v.Message())
	case f.Kind() == protoreflect.StringKind && !utf8.ValidString(v.String()):
		return errInvalidUTF8
	}
	return nil
}

// internalOperations returns the names of the operations that are not Redis commands.
func internalOperations() []string {
	return []string{"", OpWatch, OpDeleteSessions, opReclassify, opTime}
}

func isKnownOperation(name string) bool {
	return keyspace.Lookup(name) != nil || slices.Contains(internalOperations(), name)
}

// isValidWithoutReflection reports whether c is a typical login, touch or Redis write that validateProtoMessage would
// accept. It avoids validateProtoMessage's reflection, which takes longer than applying such a command. Tests corrupt
// every field to verify that no check is missing here.
func isValidWithoutReflection(c *fsmpb.Command) bool {
	switch k := c.Kind.(type) {
	case *fsmpb.Command_CreateSession:
		m := k.CreateSession
		return hasKnownFieldsAndValidUTF8(c) &&
			hasKnownFieldsAndValidUTF8(m, m.User, m.Policy, m.UserAgent, m.Label, m.Audience) &&
			isWellFormedCaller(m.Caller) &&
			(m.Idempotency == nil || hasKnownFieldsAndValidUTF8(m.Idempotency)) &&
			(m.Attempt == nil || hasKnownFieldsAndValidUTF8(m.Attempt)) &&
			m.External == nil && len(m.Carried) == 0 &&
			allValid(m.Attributes, func(a *fsmpb.Attribute) bool { return hasKnownFieldsAndValidUTF8(a, a.Name) })
	case *fsmpb.Command_TouchSession:
		return hasKnownFieldsAndValidUTF8(c) && hasKnownFieldsAndValidUTF8(k.TouchSession) &&
			isWellFormedCaller(k.TouchSession.Caller)
	case *fsmpb.Command_TouchBatch:
		return hasKnownFieldsAndValidUTF8(c) && hasKnownFieldsAndValidUTF8(k.TouchBatch) &&
			allValid(k.TouchBatch.Touches, isWellFormedTouch)
	case *fsmpb.Command_Transact:
		m := k.Transact
		return hasKnownFieldsAndValidUTF8(c) && hasKnownFieldsAndValidUTF8(m, m.Application) &&
			isWellFormedCaller(m.Caller) && len(m.Incidents) == 0 &&
			allValid(m.Transactions, isWellFormedTransaction)
	}
	return false
}

func isWellFormedTouch(t *fsmpb.Touch) bool {
	u := t.Timestamps
	return hasKnownFieldsAndValidUTF8(t) && (u == nil || hasKnownFieldsAndValidUTF8(u) &&
		allValid(u.Changes, func(c *fsmpb.TimestampChange) bool { return hasKnownFieldsAndValidUTF8(c) }))
}

// hasKnownFieldsAndValidUTF8 reports whether a message has no unknown fields of its own, and the given strings are
// UTF-8.
func hasKnownFieldsAndValidUTF8(m proto.Message, fields ...string) bool {
	return !hasUnknownFields(m) && allValid(fields, utf8.ValidString)
}

func isWellFormedCaller(c *fsmpb.Caller) bool {
	return c == nil || c.Verified == nil && hasKnownFieldsAndValidUTF8(c)
}

func isWellFormedTransaction(tx *fsmpb.Transaction) bool {
	return hasKnownFieldsAndValidUTF8(tx) && allValid(tx.Watches,
		func(w *fsmpb.Watch) bool { return hasKnownFieldsAndValidUTF8(w) }) &&
		allValid(tx.Operations, func(op *fsmpb.Operation) bool {
			return hasKnownFieldsAndValidUTF8(op, op.Name) && isKnownOperation(op.Name) &&
				allValid(op.Hints, func(h *fsmpb.OwnerHint) bool { return hasKnownFieldsAndValidUTF8(h, h.Owner) })
		})
}
