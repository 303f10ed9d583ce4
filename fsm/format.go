package fsm

import (
	_ "embed"
	"errors"
	"sync"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/entry"
	"github.com/hydrastore/hydrastore/fsm/internal/schema"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// SupportedFormatLevel is the highest format level that this code applies.
	SupportedFormatLevel = entry.SupportedFormatLevel
	// MaxClockMS is the highest replicated clock: the last millisecond of the year 9999.
	MaxClockMS = check.MaxClockMS
)

//go:embed format_levels.txt
var formatLevelsFile string

var formatLevels = sync.OnceValue(func() schema.Levels { return schema.ParseLevels(formatLevelsFile) })

// ValidateCommand returns an error if c would stop a node, or if some member may run a release that cannot apply it. A
// log must not append such a command. Errors: CodeConflict if c needs a higher format level than the cluster has,
// CodeInvalid for a string that is not UTF-8, and CodeInternal for a command that no release can decode.
func (m *Machine) ValidateCommand(c *fsmpb.Command) error {
	switch err := entry.ValidateCommand(c); {
	case errors.Is(err, entry.ErrInvalidUTF8):
		return session.Invalid("", "the request contains text that is not valid UTF-8")
	case err != nil:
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

// setFormatLevel raises the cluster's format level. It never lowers it.
func (s *state) setFormatLevel(c *fsmpb.SetFormatLevel) {
	if c.Level <= s.level {
		return
	}
	s.level = c.Level
	s.events.add(Event{Kind: EventFormatLevel, Version: uint64(c.Level)})
}
