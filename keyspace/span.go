package keyspace

// span is the range of indexes [start, end), with start <= end.
type span struct{ start, end int }

func (s span) len() int { return s.end - s.start }

// side is an end of a list or sorted set.
type side bool

const (
	head side = false // left; the lowest score
	tail side = true  // right; the highest score
)

func (s side) pick(ifHead, ifTail string) string {
	if s == tail {
		return ifTail
	}
	return ifHead
}

// from converts a span that is counted from a side of n elements to one that is counted from the head.
func (s span) from(end side, n int) span {
	if end == tail {
		return span{n - s.end, n - s.start}
	}
	return s
}

// indexRange is an inclusive range as clients specify it: negative indexes count from the end.
type indexRange struct{ first, last int64 }

func parseIndexRange(first, last string) (r indexRange, err error) {
	if r.first, err = ParseInt(first); err == nil {
		r.last, err = ParseInt(last)
	}
	return r, err
}

// resolve returns the part of the range that lies within n elements.
func (r indexRange) resolve(n int) span {
	first, last := max(absoluteIndex(r.first, n), 0), min(absoluteIndex(r.last, n), int64(n)-1)
	if first > last {
		return span{}
	}
	return span{int(first), int(last) + 1}
}

// resolveInString is resolve for GETRANGE and BITCOUNT, for which a last index before the start means index 0.
func (r indexRange) resolveInString(n int) span {
	if r.first < 0 && r.first > r.last {
		return span{}
	}
	r.last = max(absoluteIndex(r.last, n), 0)
	return r.resolve(n)
}

func absoluteIndex(i int64, n int) int64 {
	if i < 0 {
		return i + int64(n)
	}
	return i
}

// atMost limits a client's non-negative count to n.
func atMost(count int64, n int) int { return int(min(count, int64(n))) }
