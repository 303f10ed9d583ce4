package events

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// Whole as a Position stands for the end of an entry.
const Whole = math.MaxUint32

// Place is where an event stands in the log.
type Place struct {
	Index    uint64
	Position uint32 // among all that the entry reports, as audit lines have it
}

func (p Place) compare(o Place) int {
	return cmp.Or(cmp.Compare(p.Index, o.Index), cmp.Compare(p.Position, o.Position))
}

// ID names a place of a history.
func (p Place) ID(history string) session.EventID {
	id := history + ":" + strconv.FormatUint(p.Index, 10)
	if p.Position != Whole {
		id += ":" + strconv.FormatUint(uint64(p.Position), 10)
	}
	return session.EventID(id)
}

var errID = errors.New("must be the id of an event: <history>:<index>:<position>")

// ParseID is the way back from Place.ID.
func ParseID(id session.EventID) (history string, p Place, err error) {
	history, rest, _ := strings.Cut(string(id), ":")
	index, position, positioned := strings.Cut(rest, ":")
	p.Position = Whole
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
