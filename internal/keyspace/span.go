package keyspace

// indexSpan is the range of indexes [start, end), with start <= end.
type indexSpan struct{ start, end int }

func (s indexSpan) len() int { return s.end - s.start }

// headOrTail is an end of a list, sorted set or stream.
type headOrTail bool

const (
	head headOrTail = false // left; the lowest score
	tail headOrTail = true  // right; the highest score
)

func (s headOrTail) pick(ifHead, ifTail string) string {
	if s == tail {
		return ifTail
	}
	return ifHead
}

// relativeToHead converts an index range counted from the given end of a sequence of n elements into one counted from
// the head.
func (s indexSpan) relativeToHead(end headOrTail, n int) indexSpan {
	if end == tail {
		return indexSpan{n - s.end, n - s.start}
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
func (r indexRange) resolve(n int) indexSpan {
	first, last := max(absoluteIndex(r.first, n), 0), min(absoluteIndex(r.last, n), int64(n)-1)
	if first > last {
		return indexSpan{}
	}
	return indexSpan{int(first), int(last) + 1}
}

// resolveInString is resolve for GETRANGE and BITCOUNT, for which a last index before the start means index 0.
func (r indexRange) resolveInString(n int) indexSpan {
	if r.first < 0 && r.first > r.last {
		return indexSpan{}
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

// clampCount limits a client's non-negative count to n.
func clampCount(count int64, n int) int { return int(min(count, int64(n))) }
