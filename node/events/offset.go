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
	Position uint32 // position among all events of the log entry, as in the audit log
}

func (off Offset) compare(o Offset) int {
	return cmp.Or(cmp.Compare(off.Index, o.Index), cmp.Compare(off.Position, o.Position))
}

// EventID returns the public event id for off. historyID identifies the log that off refers to, since log indexes
// restart after a restore.
func (off Offset) EventID(historyID string) session.EventID {
	id := historyID + ":" + strconv.FormatUint(off.Index, 10)
	if off.Position != EndOfEntry {
		id += ":" + strconv.FormatUint(uint64(off.Position), 10)
	}
	return session.EventID(id)
}

var errID = errors.New("must be the id of an event: <history>:<index>:<position>")

// ParseEventID is the inverse of Offset.EventID.
func ParseEventID(id session.EventID) (historyID string, p Offset, err error) {
	historyID, rest, _ := strings.Cut(string(id), ":")
	index, position, positioned := strings.Cut(rest, ":")
	p.Position = EndOfEntry
	if p.Index, err = strconv.ParseUint(index, 10, 64); err != nil || historyID == "" {
		return "", p, errID
	}
	if positioned {
		n, err := strconv.ParseUint(position, 10, 32)
		if err != nil {
			return "", p, errID
		}
		p.Position = uint32(n)
	}
	return historyID, p, nil
}
