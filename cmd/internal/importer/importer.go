// Package importer copies the sessions and other keys of a web application from Redis. It reads Redis and writes to
// Hydrastore as the application's session library does. The application keeps running meanwhile, and nobody is logged
// out.
//
// It can run again as often as needed. Notes on disk say what an earlier run has brought, so the next one can tell who
// has changed a session since:
//
//  1. The import looks whether the session lives in Hydrastore, and whether its value is still what was brought.
//  2. It writes the value of Redis in one transaction, which fails if anybody changes the session meanwhile.
//  3. It notes the session. If it breaks off before that, the next run finds an equal value and notes it then.
//
// docs/adr/0076-import-from-redis.md says why.
package importer

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/session"
)

const (
	workers    = 4   // batches under way at once
	batchNames = 256 // names in one transaction
	scanNames  = 1000
)

// Options of an import.
type Options struct {
	// From are the addresses of the Redis servers, redis://…/DATABASE; To is the one that the application gets.
	From []*goredis.Options
	To   *goredis.Options
	// Prefixes select keys by the start of their names; empty = all.
	Prefixes []string
	// Notes is the file that says what was brought. It is made where it is missing.
	Notes string
	// Progress is told now and then how far the import is, by one goroutine at a time.
	Progress func(*Summary)
}

// Summary counts sessions by what became of them.
type Summary struct {
	Brought   int // that Hydrastore did not have
	Updated   int // brought earlier, and used or changed in Redis since
	Unchanged int // brought earlier
	Changed   int // in Hydrastore since: they stay as they are there
	Ended     int // in Hydrastore since: they are not brought again
	LoggedOut int // in Redis since an earlier run: they were ended in Hydrastore, too

	OtherNames int // with another prefix
	OtherKinds int // such as streams
	Locks      int
	TooLarge   int            // for any setting of Hydrastore
	Refused    map[string]int // by Hydrastore, by its reason
}

// Sessions is how many were looked at.
func (s *Summary) Sessions() int { return s.Brought + s.Updated + s.Unchanged + s.Changed + s.Ended }

type run struct {
	options Options
	from    *goredis.Client // the server that is being read
	to      *goredis.Client
	notes   *notes

	mu      sync.Mutex
	summary Summary
}

// Run imports everything once. An error leaves what was brought until then.
func Run(ctx context.Context, o Options) (Summary, error) {
	r := &run{options: o, to: newTarget(o.To), summary: Summary{Refused: map[string]int{}}}
	defer r.to.Close()
	if err := r.to.Ping(ctx).Err(); err != nil {
		return r.summary, fmt.Errorf("ask Hydrastore at %s: %w", o.To.Addr, err)
	}
	var err error
	if r.notes, err = openNotes(o.Notes, o.To); err != nil {
		return r.summary, err
	}
	defer r.notes.close()
	for _, from := range o.From {
		if err := r.readServer(ctx, from); err != nil {
			return r.summary, err
		}
	}
	if r.summary.Sessions() > 0 { // a Redis that has none was emptied: nobody has logged out there
		err = r.endLoggedOut(ctx)
	}
	return r.summary, err
}

// readServer imports one Redis. Its names go to workers in batches.
func (r *run) readServer(ctx context.Context, from *goredis.Options) error {
	r.from = newSource(from)
	defer r.from.Close()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	batches := make(chan []string)
	var working sync.WaitGroup
	for range workers {
		working.Go(func() {
			for names := range batches {
				if err := r.bring(ctx, names); err != nil {
					stop(err)
					return
				}
			}
		})
	}
	err := r.scan(ctx, batches)
	close(batches)
	working.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	if err != nil {
		return fmt.Errorf("list what Redis at %s has: %w", from.Addr, err)
	}
	return nil
}

func (r *run) scan(ctx context.Context, batches chan<- []string) error {
	match := ""
	if len(r.options.Prefixes) == 1 {
		match = escapePattern(r.options.Prefixes[0]) + "*"
	}
	for cursor := uint64(0); ; {
		names, next, err := r.from.Scan(ctx, cursor, match, scanNames).Result()
		if err != nil {
			return err
		}
		for batch := range slices.Chunk(r.choose(names), batchNames) {
			select {
			case batches <- batch:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if cursor = next; cursor == 0 {
			return nil
		}
	}
}

// escapePattern makes a text match itself only.
func escapePattern(text string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(text)
}

// choose returns the names to import.
func (r *run) choose(names []string) []string {
	chosen := names[:0]
	locks, others := 0, 0
	for _, name := range names {
		switch {
		case isLock(name):
			locks++
		case r.selects(name):
			chosen = append(chosen, name)
		default:
			others++
		}
	}
	r.count(func(s *Summary) { s.Locks += locks; s.OtherNames += others })
	return chosen
}

func (r *run) selects(name string) bool {
	return len(r.options.Prefixes) == 0 ||
		slices.ContainsFunc(r.options.Prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// isLock recognises the locks of phpredis, oauth2-proxy, CodeIgniter and hand-written code. A lock's holder releases it
// in Redis only, so a copy would block requests until it expires.
func isLock(name string) bool {
	return strings.HasSuffix(name, "_LOCK") || strings.HasSuffix(name, ".lock") || strings.HasSuffix(name, ":lock") ||
		strings.HasPrefix(name, "lock:")
}

func (r *run) count(change func(*Summary)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.summary)
	if r.options.Progress != nil {
		r.options.Progress(&r.summary)
	}
}

// bring reads a batch from Redis and writes what is new to Hydrastore.
func (r *run) bring(ctx context.Context, names []string) error {
	found, err := r.read(ctx, names)
	if err != nil {
		return fmt.Errorf("read sessions from Redis: %w", err)
	}
	var asked []*brought
	unchanged, changed, ended := 0, 0, 0
	for i := range found {
		b := &found[i]
		b.note, b.known = r.notes.find(b.name)
		switch {
		case b.known && b.note.fate == hasEnded:
			ended++
		case b.known && b.note.fate == hasChanged:
			changed++
		case b.known && b.note.value.digest == b.value.digest && sameEnd(b.note.value.end, b.value.end):
			unchanged++
		default:
			asked = append(asked, b)
		}
	}
	r.count(func(s *Summary) { s.Unchanged += unchanged; s.Changed += changed; s.Ended += ended })
	for part := range chunkBySize(asked) {
		if err := r.save(ctx, part); err != nil {
			return fmt.Errorf("write sessions to Hydrastore: %w", err)
		}
	}
	return nil
}

const transactionBytes = 256 << 10 // of values, unless a single one is larger

func chunkBySize(all []*brought) func(yield func([]*brought) bool) {
	return func(yield func([]*brought) bool) {
		for len(all) > 0 {
			n, bytes := 0, 0
			for n < len(all) {
				if bytes += all[n].value.size() + 16*len(all[n].value.elements); n > 0 && bytes > transactionBytes {
					break
				}
				n++
			}
			if !yield(all[:n]) {
				return
			}
			all = all[n:]
		}
	}
}

func sameEnd(a, b time.Time) bool {
	const slack = 2 * time.Second // two clocks, and notes have whole seconds
	return a.IsZero() == b.IsZero() && a.Sub(b).Abs() <= slack
}

// tooLarge is more than any setting lets a session have.
const tooLarge = session.MaxApplicationValueBytes

// maxElements bounds the collections that are read: one command reads each, and blocks the Redis that is still in use.
const maxElements = 100_000
