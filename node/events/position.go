package events

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// EndOfEntry is the Position after all events of an entry.
const EndOfEntry = math.MaxUint32

// Offset locates an event in the log.
type Offset struct {
	Index    uint64
	Position uint32 // among all events of the entry, as in audit lines
}

func (p Offset) compare(o Offset) int {
	return cmp.Or(cmp.Compare(p.Index, o.Index), cmp.Compare(p.Position, o.Position))
}

// EventID returns the event id of an offset in a history.
func (p Offset) EventID(history string) session.EventID {
	id := history + ":" + strconv.FormatUint(p.Index, 10)
	if p.Position != EndOfEntry {
		id += ":" + strconv.FormatUint(uint64(p.Position), 10)
	}
	return session.EventID(id)
}

var errID = errors.New("must be the id of an event: <history>:<index>:<position>")

// ParseID is the inverse of Offset.ID.
func ParseID(id session.EventID) (history string, p Offset, err error) {
	history, rest, _ := strings.Cut(string(id), ":")
	index, position, positioned := strings.Cut(rest, ":")
	p.Position = EndOfEntry
	if p.Index, err = strconv.ParseUint(index, 10, 64); err != nil || history == "" {
		return "", p, errID
	}
	if positioned {
		n, err := strconv.ParseUint(position, 10, 32)
		if err != nil {
			return "", p, errID
		}
		p.Position = uint32(n)
	}
	return history, p, nil
}
