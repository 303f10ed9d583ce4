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

func (p Offset) compare(o Offset) int {
	return cmp.Or(cmp.Compare(p.Index, o.Index), cmp.Compare(p.Position, o.Position))
}

// EventID returns the public event id for p. history identifies the log that p refers to, since log indexes restart
// after a restore.
func (p Offset) EventID(historyID string) session.EventID {
	id := historyID + ":" + strconv.FormatUint(p.Index, 10)
	if p.Position != EndOfEntry {
		id += ":" + strconv.FormatUint(uint64(p.Position), 10)
	}
	return session.EventID(id)
}

var errID = errors.New("must be the id of an event: <history>:<index>:<position>")

// ParseEventID is the inverse of Offset.ID.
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
