// Package entry decodes log entries, and validates them before anything is applied. It rejects what only a newer
// release understands. The node must then stop, because it cannot know the entry's effect on other nodes.
package entry

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
)

const (
	// SupportedFormatLevel is the highest format level that this code applies. Raise it for the first change of the
	// log format or of the behaviour of apply after a release; see docs/compatibility.md.
	SupportedFormatLevel = 1

	// MaxBytes bounds the size of an entry. Nodes propose at most a quarter of this, plus one oversized command.
	MaxBytes = 1 << 20
	// MaxCommands bounds the commands of an entry; nodes propose far fewer.
	MaxCommands = 1 << 15
	// MaxRemovals bounds the number of expired or revoked sessions that an entry may ask to remove.
	MaxRemovals = 4096
)

// ErrInvalidUTF8 rejects an entry or command with a string that is not UTF-8.
var ErrInvalidUTF8 = errors.New("entry is no protobuf entry: a string is not UTF-8")

const upgradeAdvice = "install a newer release on this node"

func errUnknownField(where string) error {
	return fmt.Errorf("%s holds a field that this release does not know: %s", where, upgradeAdvice)
}

// Decode decodes and validates an entry for a cluster at the given format level. It also returns the number of the
// entry's commands, and does not retain data.
func Decode(data []byte, level uint32) (e *fsmpb.Entry, commands int, err error) {
	if len(data) > MaxBytes {
		return nil, 0, fmt.Errorf("entry has %d bytes, at most %d are allowed", len(data), MaxBytes)
	}
	e = &fsmpb.Entry{}
	if err := e.UnmarshalVT(data); err != nil {
		return nil, 0, fmt.Errorf("entry is no protobuf entry: %w", err)
	}
	if err := validateHeader(e, level); err != nil {
		return nil, 0, err
	}
	for _, b := range e.Batches {
		commands += len(b.Commands)
		if commands > MaxCommands {
			return nil, 0, fmt.Errorf("entry has more than %d commands", MaxCommands)
		}
		if err := validateBatch(b); err != nil {
			return nil, 0, err
		}
	}
	return e, commands, nil
}

func validateHeader(e *fsmpb.Entry, level uint32) error {
	switch {
	case e.FormatLevel > SupportedFormatLevel:
		return fmt.Errorf("entry has format level %d, this release supports %d: %s",
			e.FormatLevel, SupportedFormatLevel, upgradeAdvice)
	case e.FormatLevel == 0 || e.FormatLevel > level:
		return fmt.Errorf("entry has format level %d, the cluster is at %d", e.FormatLevel, level)
	case e.ClockMs < 0 || e.ClockMs > check.MaxClockMS:
		return fmt.Errorf("entry has the clock %d, outside of 0 to %d", e.ClockMs, int64(check.MaxClockMS))
	case e.GetWallOffsetMs() < -check.MaxClockMS || e.GetWallOffsetMs() > check.MaxClockMS:
		return fmt.Errorf("entry has the wall offset %d, beyond ±%d", e.GetWallOffsetMs(), int64(check.MaxClockMS))
	case e.MaxRemovals > MaxRemovals:
		return fmt.Errorf("entry asks to remove %d sessions, at most %d are allowed", e.MaxRemovals, MaxRemovals)
	case hasUnknownFields(e):
		return errUnknownField("entry")
	}
	return nil
}

func validateBatch(b *fsmpb.Batch) error {
	if hasUnknownFields(b) {
		return errUnknownField("batch")
	}
	if !utf8.ValidString(b.OriginNode) {
		return ErrInvalidUTF8
	}
	for _, c := range b.Commands {
		if err := ValidateCommand(c); err != nil {
			return err
		}
	}
	return nil
}

// ValidateCommand returns the error with which Decode would reject an entry that has c.
func ValidateCommand(c *fsmpb.Command) error {
	if c.Kind == nil {
		if c.Ignorable {
			return nil // regardless of its other fields
		}
		return errors.New("command is of a kind that this release does not know: " + upgradeAdvice)
	}
	if level := c.GetSetFormatLevel().GetLevel(); level > SupportedFormatLevel {
		return fmt.Errorf("cluster moves to format level %d, this release supports %d: %s",
			level, SupportedFormatLevel, upgradeAdvice)
	}
	if isValidWithoutReflection(c) {
		return nil
	}
	return ValidateMessage(c)
}
