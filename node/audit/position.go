package audit

import (
	"cmp"
	"encoding/base64"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// lineSortKey orders the lines of an audit log. Time comes first, because indexes restart in a new cluster.
type lineSortKey struct {
	time     string // on the replicated clock
	index    uint64
	position int
}

func lineSortKeyOf(l *Line) lineSortKey {
	return lineSortKey{cmp.Or(l.ClusterTime, l.Time), l.Index, l.Position}
}

func (k lineSortKey) compare(other lineSortKey) int {
	return cmp.Or(
		cmp.Compare(k.time, other.time), cmp.Compare(k.index, other.index), cmp.Compare(k.position, other.position),
	)
}

// before reports whether k is earlier than end. The zero key is later than all lines.
func (k lineSortKey) before(end lineSortKey) bool {
	return end == (lineSortKey{}) || k.compare(end) < 0
}

const lineKeyParts = 3

// cursor encodes the key. It is opaque to clients.
func (k lineSortKey) cursor() string {
	if k == (lineSortKey{}) {
		return ""
	}
	text := k.time + " " + strconv.FormatUint(k.index, 10) + " " + strconv.Itoa(k.position)
	return base64.RawURLEncoding.EncodeToString([]byte(text))
}

func parseLineSortKey(cursor string) (m lineSortKey, err error) {
	if cursor == "" {
		return m, nil
	}
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	parts := strings.Split(string(text), " ")
	if err != nil || len(parts) != lineKeyParts || parts[0] == "" {
		return m, contract.ErrInvalidCursor()
	}
	m.time = parts[0]
	if m.index, err = strconv.ParseUint(parts[1], 10, 64); err == nil {
		m.position, err = strconv.Atoi(parts[2])
	}
	if err != nil {
		return lineSortKey{}, contract.ErrInvalidCursor()
	}
	return m, nil
}
