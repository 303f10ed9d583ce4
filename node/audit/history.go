package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// historyTimeBudget is roughly how long one call of ReadHistory scans. The next call continues where it stopped.
	historyTimeBudget = 250 * time.Millisecond
	// decompressTimeout is the time allowed for a compressed file, which can only be read from the start.
	decompressTimeout = 2 * time.Second
	// historyBlock is how much of a file is read at once. It is longer than any line.
	historyBlock = maxLineBytes + 64<<10
	// searchStep is the granularity of the binary search for the offset where an earlier call stopped.
	searchStep = 64 << 10
	// needleBytes is the longest pattern for which bytes.Index uses vector instructions.
	needleBytes = 63
	// maxCauseLookback bounds how many earlier lines of a user are searched for the change that ended a session.
	maxCauseLookback = 32
)

// ReadHistory returns the events that match q from an audit file and its rotated files, newest first. It
// reads backwards, so recent events are found quickly however long the log is. Lines that are still queued are not
// included: see Log.WaitWritten. offset is the cluster's current one.
func ReadHistory(
	ctx context.Context, file string, q session.HistoryQuery, offset fsm.WallOffset,
) (session.HistoryPage, error) {
	before, err := parseLineSortKey(q.Before)
	if err != nil {
		return session.HistoryPage{}, err
	}
	// Older lines were written without the offset, so the range of the search covers both clocks.
	until := lineSortKey{time: formatTime(max(q.Until.UnixMilli(), offset.ClockMS(q.Until)))}
	if !q.Until.IsZero() && until.before(before) {
		before = until
	}
	r := &reverseLogReader{
		query: Query{
			User: q.User, Session: formatID(q.Session), Keys: q.Keys, Event: string(q.Kind), From: q.Since, Until: q.Until,
		},
		before: before, limit: q.Limit, deadline: time.Now().Add(historyTimeBudget), buffer: make([]byte, historyBlock),
		offset: offset,
	}
	if !q.Since.IsZero() {
		r.earliest = formatTime(min(q.Since.UnixMilli(), offset.ClockMS(q.Since)))
	}
	r.needles = r.query.searchTerms()
	files, err := r.listFiles(file)
	if err != nil {
		return session.HistoryPage{}, err
	}
	for _, f := range files {
		switch err := r.scanFile(ctx, f.name); {
		case errors.Is(err, errUnreadable):
			return r.result(false), nil
		case err != nil:
			return session.HistoryPage{}, err
		case r.shouldStop():
			return r.result(len(r.matches) >= r.limit || !r.isPastTimeRange()), nil
		}
	}
	if len(r.matches) < r.limit {
		r.scannedTo = lineSortKey{}
	}
	return r.result(false), nil
}

// errUnreadable ends a history query at a file that is unreadable or takes too long to read.
var errUnreadable = errors.New("the audit log cannot be read any further")

// reverseLogReader reads audit files backwards.
type reverseLogReader struct {
	query    Query
	limit    int
	deadline time.Time
	needles  [][]byte // every matching line contains one of them
	buffer   []byte

	earliest  string // the time of the first line that can match; "" = any
	offset    fsm.WallOffset
	before    lineSortKey // only earlier lines count
	scannedTo lineSortKey // the earliest scanned line
	matches   []MatchedLine
}

// searchTerms returns byte strings for prefiltering lines: every line that matches q contains at least one of them.
func (q Query) searchTerms() [][]byte {
	text := `"event":`
	switch {
	case len(q.Keys) > 0:
		terms := [][]byte{[]byte(text + `"` + gapEvent)}
		for _, key := range q.Keys {
			terms = append(terms, []byte(`"key_fingerprint":"`+key))
		}
		return terms
	case q.Session != "":
		text = `"session_id":"` + q.Session
	case q.User != "":
		var user bytes.Buffer
		encoder := json.NewEncoder(&user) // the same escaping as in the lines
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(q.User)
		text = `"user":` + string(bytes.TrimSpace(user.Bytes()))
	case q.Event != "":
		text += `"` + q.Event + `"`
	default:
		return [][]byte{[]byte(text)}
	}
	return [][]byte{[]byte(text[:min(len(text), needleBytes)]), []byte(`"event":"` + gapEvent)}
}

// shouldStop reports whether this call should stop. Each call advances by at least one block.
func (r *reverseLogReader) shouldStop() bool {
	if len(r.matches) >= r.limit || r.isPastTimeRange() {
		return true
	}
	advanced := r.scannedTo != (lineSortKey{})
	return advanced && time.Now().After(r.deadline)
}

// isPastTimeRange reports whether the scan has reached lines that are too old for the query.
func (r *reverseLogReader) isPastTimeRange() bool {
	return r.scannedTo.time != "" && r.scannedTo.time < r.earliest
}

// logFile is an audit file and the sort key of its first line.
type logFile struct {
	name  string
	first lineSortKey
}

// listFiles lists the files to scan, newest first. It orders them by content, because compressing or copying a file may
// change its modification time.
func (r *reverseLogReader) listFiles(file string) (files []logFile, err error) {
	names, err := ListLogFiles(file)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		first, err := r.readFirstLineSortKey(name)
		switch {
		case errors.Is(err, fs.ErrNotExist): // it was renamed or deleted just now
		case err != nil && name == filepath.Clean(file):
			return nil, err
		case err != nil:
			files = append(files, logFile{name, first}) // an unreadable file sorts last
		case first != (lineSortKey{}) && first.before(r.before):
			files = append(files, logFile{name, first})
		}
	}
	slices.SortStableFunc(files, func(a, b logFile) int { return b.first.compare(a.first) })
	return files, nil
}

// readFirstLineSortKey returns the key of a file's first line, or zero if it has none.
func (r *reverseLogReader) readFirstLineSortKey(name string) (first lineSortKey, err error) {
	f, err := os.Open(name)
	if err != nil {
		return first, err
	}
	defer f.Close()
	text, err := decompress(f)
	if err != nil {
		return first, err
	}
	n, err := io.ReadFull(text, r.buffer[:searchStep])
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	first, _ = firstLineSortKey(r.buffer[:n], true)
	return first, err
}

func (r *reverseLogReader) scanFile(ctx context.Context, name string) error {
	f, err := os.Open(name)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	defer f.Close()
	if text, err := decompress(f); err != nil {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	} else if text != f {
		return r.readCompressed(ctx, text)
	}
	end, err := r.endOffset(f)
	for err == nil && end > 0 && !r.shouldStop() {
		if err = ctx.Err(); err == nil {
			end, err = r.scanBlock(f, end)
		}
	}
	return err
}

// endOffset returns the offset at which the lines before r.before end, or one slightly after it.
func (r *reverseLogReader) endOffset(f *os.File) (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	if r.before == (lineSortKey{}) {
		return info.Size(), nil
	}
	steps := int((info.Size() + searchStep - 1) / searchStep)
	// Binary-search for the first searchStep-sized block whose first complete line is at or after r.before. A block
	// without a complete line counts as earlier.
	late := sort.Search(steps, func(i int) bool {
		n, _ := f.ReadAt(r.buffer[:searchStep], int64(i)*searchStep)
		first, found := firstLineSortKey(r.buffer[:n], i == 0)
		return found && !first.before(r.before)
	})
	return min(info.Size(), int64(late+1)*searchStep), nil
}

// firstLineSortKey returns the key of the first valid line. Unless whole is set, text starts in the middle of a line.
func firstLineSortKey(text []byte, startsAtLineStart bool) (lineSortKey, bool) {
	for len(text) > 0 {
		line, rest, _ := bytes.Cut(text, []byte{'\n'})
		var l Line
		if startsAtLineStart && json.Unmarshal(line, &l) == nil && l.Time != "" {
			return lineSortKeyOf(&l), true
		}
		text, startsAtLineStart = rest, true
	}
	return lineSortKey{}, false
}

// scanBlock scans the block of lines that ends at end and returns the offset of its first line.
func (r *reverseLogReader) scanBlock(f *os.File, end int64) (begin int64, err error) {
	begin = max(0, end-historyBlock)
	text := r.buffer[:end-begin]
	if _, err := f.ReadAt(text, begin); err != nil {
		return 0, err
	}
	if begin > 0 {
		if feed := bytes.IndexByte(text, '\n'); feed >= 0 && feed+1 < len(text) { // otherwise it has no complete line
			begin, text = begin+int64(feed)+1, text[feed+1:]
		}
	}
	for _, at := range slices.Backward(r.candidateLineOffsets(text)) {
		r.addLineIfMatchesQuery(text, at)
		if len(r.matches) >= r.limit {
			return begin, nil
		}
	}
	if first, found := firstLineSortKey(text, true); found && first.before(r.before) {
		r.scannedTo = first
	}
	return begin, nil
}

// candidateLineOffsets returns the sorted start offsets of the lines that may match.
func (r *reverseLogReader) candidateLineOffsets(text []byte) (begins []int) {
	for _, needle := range r.needles {
		for at := 0; ; {
			found := bytes.Index(text[at:], needle)
			if found < 0 {
				break
			}
			begins = append(begins, bytes.LastIndexByte(text[:at+found], '\n')+1)
			length := bytes.IndexByte(text[at+found:], '\n')
			if length < 0 {
				break
			}
			at += found + length + 1
		}
	}
	slices.Sort(begins)
	return slices.Compact(begins)
}

func parseLineAt(text []byte, at int) (l Line, ok bool) {
	line, _, _ := bytes.Cut(text[at:], []byte{'\n'})
	return l, json.Unmarshal(line, &l) == nil && l.Event != "" && l.Time != ""
}

// addLineIfMatchesQuery adds a line if it matches. Lines repeated after a crash are added once, because each must be
// earlier than the last.
func (r *reverseLogReader) addLineIfMatchesQuery(text []byte, at int) {
	l, ok := parseLineAt(text, at)
	if !ok || !lineSortKeyOf(&l).before(r.before) || !r.query.matches(l) {
		return
	}
	r.before = lineSortKeyOf(&l)
	r.scannedTo = r.before // a later cursor would return the line again
	if endsSessions(l) {   // this account change may be the cause of session ends that were already collected
		for i, m := range r.matches {
			if m.Cause == fsm.CauseUser.String() && m.UserChange == nil && m.User == l.User {
				r.matches[i].UserChange = &l
			}
		}
	}
	m := MatchedLine{Line: l}
	if l.Cause == fsm.CauseUser.String() {
		m.UserChange = findSessionEndingUserChange(text[:at], l.User)
	}
	r.matches = append(r.matches, m)
}

// findSessionEndingUserChange returns the last line in text that records a change to user's account that ends sessions.
// Such a line comes shortly before the lines of the ended sessions.
func findSessionEndingUserChange(text []byte, user string) *Line {
	needle := Query{User: user}.searchTerms()[0]
	for range maxCauseLookback {
		found := bytes.LastIndex(text, needle)
		if found < 0 {
			return nil
		}
		at := bytes.LastIndexByte(text[:found], '\n') + 1
		if l, ok := parseLineAt(text, at); ok && l.User == user && endsSessions(l) {
			return &l
		}
		text = text[:at]
	}
	return nil
}

// readCompressed adds the matches of a compressed file, if it can be read in time.
func (r *reverseLogReader) readCompressed(ctx context.Context, text io.Reader) error {
	ctx, cancel := context.WithTimeout(ctx, decompressTimeout)
	defer cancel()
	q := r.query
	q.Limit = r.limit - len(r.matches)
	forward := NewReader(q)
	forward.before = r.before
	if err := forward.Read(ctx, text); err != nil {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	for _, m := range slices.Backward(forward.Result().Lines) {
		r.matches, r.before = append(r.matches, m), lineSortKeyOf(&m.Line)
	}
	if forward.oldest != (lineSortKey{}) {
		r.scannedTo = forward.oldest
	}
	return nil
}

// result returns the matches and, if more is set, the cursor for the next call.
func (r *reverseLogReader) result(more bool) session.HistoryPage {
	if len(r.matches) >= r.limit {
		r.scannedTo = r.before
	}
	h := session.HistoryPage{Events: make([]session.HistoryEvent, len(r.matches))}
	if more {
		h.Next = r.scannedTo.cursor()
	}
	if scannedTo, err := time.Parse(time.RFC3339, r.scannedTo.time); err == nil {
		h.ReadBackTo = r.offset.Time(scannedTo.UnixMilli())
	}
	for i, m := range r.matches {
		h.Events[i] = m.toHistoryEvent()
	}
	return h
}

func (l MatchedLine) toHistoryEvent() session.HistoryEvent {
	e := session.HistoryEvent{
		Kind: session.EventKind(l.Event), Description: l.Description(), User: l.User, Number: l.Number, Policy: l.Policy,
		UserAgent: l.UserAgent, Method: l.Method, Cause: l.Cause, Reason: l.Reason, Actor: l.Actor,
	}
	e.Time, _ = time.Parse(time.RFC3339, l.Time)
	e.Session, _ = session.ParseID(l.SessionID)
	e.ClientAddress, _ = netip.ParseAddr(l.ClientIP)
	e.ActorAddress, _ = netip.ParseAddr(l.ActorIP)
	return e
}
