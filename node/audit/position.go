package audit

import (
	"cmp"
	"encoding/base64"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// moment is the place of a line among all lines of a trail. An index begins anew with a new cluster, so the time comes
// first.
type moment struct {
	time     string
	index    uint64
	position int
}

func momentOf(l *Line) moment { return moment{l.Time, l.Index, l.Position} }

func (m moment) compare(other moment) int {
	return cmp.Or(
		cmp.Compare(m.time, other.time), cmp.Compare(m.index, other.index), cmp.Compare(m.position, other.position),
	)
}

// before reports whether m is earlier. Everything is earlier than the zero moment, which is the end of a trail.
func (m moment) before(end moment) bool { return end == (moment{}) || m.compare(end) < 0 }

const momentParts = 3

// cursor encodes the moment. It is opaque to clients.
func (m moment) cursor() string {
	if m == (moment{}) {
		return ""
	}
	text := m.time + " " + strconv.FormatUint(m.index, 10) + " " + strconv.Itoa(m.position)
	return base64.RawURLEncoding.EncodeToString([]byte(text))
}

func parseMoment(cursor string) (m moment, err error) {
	if cursor == "" {
		return m, nil
	}
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	parts := strings.Split(string(text), " ")
	if err != nil || len(parts) != momentParts || parts[0] == "" {
		return m, session.ErrCursor()
	}
	m.time = parts[0]
	if m.index, err = strconv.ParseUint(parts[1], 10, 64); err == nil {
		m.position, err = strconv.Atoi(parts[2])
	}
	if err != nil {
		return moment{}, session.ErrCursor()
	}
	return m, nil
}
