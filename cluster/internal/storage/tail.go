package storage

import (
	"math"
	"slices"
)

// maxTailSpans gives a logTail a resolution of 512 KiB by default.
const maxTailSpans = 1024

// logSpan is the size of consecutive log entries.
type logSpan struct{ entries, bytes uint64 }

func (s *logSpan) add(other logSpan) {
	s.entries += other.entries
	s.bytes += other.bytes
}

// entriesOf returns how many entries of the span's average size hold that many bytes.
func (s *logSpan) entriesOf(bytes uint64) uint64 {
	if s.bytes == 0 {
		return math.MaxUint64
	}
	return uint64(float64(s.entries) * float64(bytes) / float64(s.bytes))
}

// logTail records the sizes of the newest entries. An average would not do: a client could follow its large entries
// with small ones, and so make compaction keep gigabytes.
type logTail struct {
	maxBytes uint64    // how far back the record reaches, at least
	spans    []logSpan // the oldest first
}

func (t *logTail) append(s logSpan) {
	if last := len(t.spans) - 1; last >= 0 && t.spans[last].bytes <= t.maxBytes/maxTailSpans {
		t.spans[last].add(s)
		return
	}
	if len(t.spans) > maxTailSpans {
		t.spans = t.spans[1:]
	}
	t.spans = append(t.spans, s)
}

// entriesOf returns about how many of the newest entries hold that many bytes. Beyond the record, as after a restart,
// it assumes entries of the average size.
func (t *logTail) entriesOf(bytes uint64) uint64 {
	var newer logSpan
	for _, s := range slices.Backward(t.spans) {
		if left := bytes - newer.bytes; s.bytes > left {
			return newer.entries + s.entriesOf(left)
		}
		newer.add(s)
	}
	return newer.entriesOf(bytes)
}
