package audit

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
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
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/session"
)

// Query selects audit lines. Zero fields match everything. Lines that report missing lines (gaps) always match within
// the time range, because the missing lines might have matched.
type Query struct {
	User    string                   // folded, as in the audit log
	Session string                   // the log's id
	Keys    []session.KeyFingerprint // any of them
	Event   string                   // the kind of event
	Address netip.Addr               // matches the address of the session's client or of the actor
	From    time.Time                // inclusive
	Until   time.Time                // exclusive
	Limit   int                      // keep only this many of the newest lines
}

// MatchedLine is a line that a query selects.
type MatchedLine struct {
	Line
	Text json.RawMessage // as it was written
	// UserChange is the line of the account change that ended this session; nil if the audit log has none.
	UserChange *Line
}

// QueryResult is what a Reader has found.
type QueryResult struct {
	Lines     []MatchedLine // in chronological order, without duplicates
	Truncated bool          // there are older lines beyond Query.Limit
	Oldest    string        // the time of the oldest line read; "" if there is none or older files were skipped
}

// ListLogFiles returns an audit file and its rotated files, as logrotate names them, oldest first.
func ListLogFiles(path string) ([]string, error) {
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	base := filepath.Base(path)
	ext := filepath.Ext(base)
	stem := strings.TrimSuffix(base, ext)
	type named struct {
		path string
		at   time.Time
	}
	var all []named
	for _, e := range entries {
		name := e.Name()
		suffixAfterExt := strings.HasPrefix(name, base+".") || strings.HasPrefix(name, base+"-")
		suffixBeforeExt := strings.HasPrefix(name, stem+"-") && strings.Contains(name, ext)
		renamed := suffixAfterExt || suffixBeforeExt
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() && (name == base || renamed) {
			all = append(all, named{filepath.Join(filepath.Dir(path), name), info.ModTime()})
		}
	}
	slices.SortStableFunc(all, func(a, b named) int { return a.at.Compare(b.at) })
	names := make([]string, len(all))
	for i, f := range all {
		names[i] = f.path
	}
	if len(names) == 0 {
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}
	return names, nil
}

// clockSlack is how far a file's modification time may lag behind the replicated clock of its lines.
const clockSlack = time.Hour

// Reader searches the audit files of one or several nodes.
type Reader struct {
	query          Query
	matches        []MatchedLine
	result         QueryResult
	skipped        bool             // a file was skipped as too old
	before         lineSortKey      // only earlier lines count
	oldest         lineSortKey      // the oldest line read
	lastUserChange map[string]*Line // per user, the last change that ends sessions
}

// NewReader returns a reader for one query.
func NewReader(q Query) *Reader { return &Reader{query: q, lastUserChange: map[string]*Line{}} }

// ReadFile reads a file, which may be compressed by gzip or bzip2.
func (r *Reader) ReadFile(ctx context.Context, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && !r.query.From.IsZero() && info.ModTime().Add(clockSlack).Before(r.query.From) {
		r.skipped = true
		return nil
	}
	text, err := decompress(f)
	if err != nil {
		return err
	}
	if err := r.Read(ctx, text); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

// decompress returns the content of a file that may be compressed.
func decompress(f *os.File) (io.Reader, error) {
	switch filepath.Ext(f.Name()) {
	case ".gz":
		text, err := gzip.NewReader(f)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", f.Name(), err)
		}
		return text, nil
	case ".bz2":
		return bzip2.NewReader(f), nil
	case ".xz", ".zst", ".lz4":
		return nil, fmt.Errorf(
			"%s %w: decompress it and pass the result", f.Name(), errUnsupportedCompression,
		)
	}
	return f, nil
}

var errUnsupportedCompression = errors.New("uses an unsupported compression format")

// Read reads lines. It skips those that are not audit lines or were truncated by a crash.
func (r *Reader) Read(ctx context.Context, text io.Reader) error {
	lines := bufio.NewScanner(text)
	lines.Buffer(make([]byte, 64<<10), maxLineBytes)
	for lines.Scan() {
		if err := ctx.Err(); err != nil {
			return err
		}
		var l Line
		if json.Unmarshal(lines.Bytes(), &l) != nil || l.Event == "" || l.Time == "" {
			continue
		}
		if lineSortKeyOf(&l).before(r.oldest) {
			r.oldest = lineSortKeyOf(&l)
		}
		r.addLineIfMatchesQuery(l, lines.Bytes())
	}
	return lines.Err()
}

func (r *Reader) addLineIfMatchesQuery(l Line, text []byte) {
	if endsSessions(l) {
		r.lastUserChange[l.User] = &l
	}
	if !lineSortKeyOf(&l).before(r.before) || !r.query.matches(l) {
		return
	}
	f := MatchedLine{Line: l, Text: bytes.Clone(text)}
	if userChange := r.lastUserChange[l.User]; l.Cause == fsm.CauseUser.String() && userChange != nil &&
		lineSortKeyOf(userChange).time <= lineSortKeyOf(&l).time {
		f.UserChange = userChange
	}
	r.matches = append(r.matches, f)
	if r.query.Limit > 0 && len(r.matches) > 2*r.query.Limit+1000 {
		r.sortAndLimit()
	}
}

// Result returns the matches in everything read so far.
func (r *Reader) Result() QueryResult {
	r.sortAndLimit()
	r.result.Lines, r.result.Oldest = r.matches, r.oldest.time
	if r.skipped {
		r.result.Oldest = ""
	}
	return r.result
}

// sortAndLimit sorts the matches, removes duplicates from several files and applies the limit.
func (r *Reader) sortAndLimit() {
	slices.SortStableFunc(r.matches, func(a, b MatchedLine) int {
		return lineSortKeyOf(&a.Line).compare(lineSortKeyOf(&b.Line))
	})
	r.matches = slices.CompactFunc(r.matches, func(a, b MatchedLine) bool { return bytes.Equal(a.Text, b.Text) })
	if over := len(r.matches) - r.query.Limit; r.query.Limit > 0 && over > 0 {
		r.matches, r.result.Truncated = slices.Delete(r.matches, 0, over), true
	}
}

func (q Query) matches(l Line) bool {
	if !q.From.IsZero() && l.Time < formatTime(q.From.UnixMilli()) {
		return false
	}
	if !q.Until.IsZero() && l.Time >= formatTime(q.Until.UnixMilli()) {
		return false
	}
	if l.Event == gapEvent {
		return true
	}
	from := q.Address.String()
	userMatches := q.User == "" || l.User == q.User
	sessionMatches := q.Session == "" || l.SessionID == q.Session
	keyMatches := len(q.Keys) == 0 || slices.Contains(q.Keys, l.KeyFingerprint)
	eventMatches := q.Event == "" || l.Event == q.Event
	addressMatches := !q.Address.IsValid() || l.ClientIP == from || l.ActorIP == from
	return userMatches && sessionMatches && keyMatches && eventMatches && addressMatches
}

// endsSessions reports whether a line records an account change that ends the user's sessions. The lines for those
// sessions follow it.
func endsSessions(l Line) bool {
	switch fsm.EventKind(l.Event) {
	case fsm.EventUserDeleted, fsm.EventUserSessionsRevoked:
		return true
	case fsm.EventUserChanged:
		return l.PasswordChanged || l.Changes["disabled"].To == true
	}
	return false
}
