// Package importer copies the sessions and other keys of a web application from Redis. It writes to Hydrastore as the
// application's session library does. The application keeps running, and users stay logged in.
//
// An import can be repeated. A checkpoint file records what earlier runs imported, so a run can detect which side has
// changed a session since:
//
//  1. It checks whether the session exists in Hydrastore and still has the imported value.
//  2. It writes the Redis value in a transaction that fails on a concurrent change.
//  3. It records the session in the checkpoint. After a crash before this step, the next run finds an equal value and
//     records it then.
//
// See docs/adr/0076-checkpointed-import-from-redis.md for the rationale.
package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/contract"
)

const (
	workers   = 4   // concurrent batches
	batchSize = 256 // keys per transaction
	scanCount = 1000
)

// Options configure an import.
type Options struct {
	// From are the source Redis databases. To is the application's Hydrastore URL.
	From []URL
	To   URL
	// Prefixes select keys by prefix; empty = all.
	Prefixes []string
	// CheckpointFile records the imported keys. It is created if it does not exist.
	CheckpointFile string
	// Progress is called with the running totals, never concurrently. It may be nil.
	Progress func(*Summary)
}

// Summary counts keys by outcome.
type Summary struct {
	Imported  int // new in Hydrastore
	Updated   int // touched or changed in Redis since an earlier run
	Unchanged int // since an earlier run
	Changed   int // changed in Hydrastore, so not overwritten
	Ended     int // ended in Hydrastore, so not imported again
	LoggedOut int // ended in Redis, so deleted from Hydrastore

	Unselected int // no prefix matched
	OtherTypes int // such as those of modules, and streams with consumer groups
	Locks      int
	TooLarge   int            // exceed the largest configurable size
	Rejected   map[string]int // by Hydrastore, keyed by error message

	// Evicted counts the keys that a memory quota or a session limit has evicted during the run, imported or not.
	Evicted    int
	NoSessions bool // the application has keys from Redis, but Hydrastore takes none of its keys for a session
}

// SessionCount returns the number of keys that were compared with the target.
func (s *Summary) SessionCount() int {
	return s.Imported + s.Updated + s.Unchanged + s.Changed + s.Ended
}

type importRun struct {
	options    Options
	from       *goredis.Client // the current source
	to         *goredis.Client
	checkpoint *checkpoint

	mu      sync.Mutex
	summary Summary
}

// Run performs one import pass. After an error, the keys imported so far remain.
func Run(ctx context.Context, o Options) (Summary, error) {
	target := clientOptions(o.To)[0]
	r := &importRun{options: o, to: newTargetClient(target), summary: Summary{Rejected: map[string]int{}}}
	defer r.to.Close()
	if err := r.to.Ping(ctx).Err(); err != nil {
		return r.summary, fmt.Errorf("connect to Hydrastore at %s: %w", o.To.Address, err)
	}
	var err error
	if r.checkpoint, err = openCheckpoint(o.CheckpointFile, target); err != nil {
		return r.summary, err
	}
	defer r.checkpoint.close()
	before, err := r.readTargetStats(ctx)
	if err != nil {
		return r.summary, err
	}
	importErr := r.importAll(ctx)
	after, err := r.readTargetStats(ctx)
	if err == nil {
		r.summary.Evicted = after.evictedKeys - before.evictedKeys
		r.summary.NoSessions = r.summary.SessionCount() > 0 && after.sessions == 0
	}
	return r.summary, cmp.Or(importErr, err)
}

func (r *importRun) importAll(ctx context.Context) error {
	for _, from := range clientOptions(r.options.From...) {
		if err := r.importDatabase(ctx, from); err != nil {
			return err
		}
	}
	if r.summary.SessionCount() == 0 { // if Redis is empty, assume a flush rather than a logout of all users
		return nil
	}
	return r.deleteSessionsEndedInSource(ctx)
}

// importDatabase imports one Redis database, handing batches of keys to workers.
func (r *importRun) importDatabase(ctx context.Context, from *goredis.Options) error {
	r.from = newSourceClient(from)
	defer r.from.Close()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	batches := make(chan []string)
	var working sync.WaitGroup
	for range workers {
		working.Go(func() {
			for names := range batches {
				if err := r.importBatch(ctx, names); err != nil {
					stop(err)
					return
				}
			}
		})
	}
	err := r.scanKeys(ctx, batches)
	close(batches)
	working.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	if err != nil {
		return fmt.Errorf("scan Redis at %s: %w", from.Addr, err)
	}
	return nil
}

func (r *importRun) scanKeys(ctx context.Context, batches chan<- []string) error {
	match := ""
	if len(r.options.Prefixes) == 1 {
		match = escapePattern(r.options.Prefixes[0]) + "*"
	}
	for cursor := uint64(0); ; {
		names, next, err := r.from.Scan(ctx, cursor, match, scanCount).Result()
		if err != nil {
			return err
		}
		for batch := range slices.Chunk(r.selectKeysToImport(names), batchSize) {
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

// escapePattern escapes glob characters in text.
func escapePattern(text string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(text)
}

// selectKeysToImport returns the keys to import.
func (r *importRun) selectKeysToImport(names []string) []string {
	chosen := names[:0]
	locks, others := 0, 0
	for _, name := range names {
		switch {
		case looksLikeRedisLockKey(name):
			locks++
		case r.shouldImport(name):
			chosen = append(chosen, name)
		default:
			others++
		}
	}
	r.updateSummary(func(s *Summary) { s.Locks += locks; s.Unselected += others })
	return chosen
}

func (r *importRun) shouldImport(name string) bool {
	return len(r.options.Prefixes) == 0 ||
		slices.ContainsFunc(r.options.Prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// looksLikeRedisLockKey recognises the locks of phpredis, oauth2-proxy, CodeIgniter and hand-written code. A lock's
// holder releases it in Redis only, so a copy would block requests until it expires.
func looksLikeRedisLockKey(name string) bool {
	return strings.HasSuffix(name, "_LOCK") || strings.HasSuffix(name, ".lock") || strings.HasSuffix(name, ":lock") ||
		strings.HasPrefix(name, "lock:")
}

func (r *importRun) updateSummary(change func(*Summary)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.summary)
	if r.options.Progress != nil {
		r.options.Progress(&r.summary)
	}
}

// importBatch reads a batch from Redis and writes new and changed keys to Hydrastore.
func (r *importRun) importBatch(ctx context.Context, names []string) error {
	found, err := r.readSourceKeys(ctx, names)
	if err != nil {
		return fmt.Errorf("read sessions from Redis: %w", err)
	}
	var pending []*keyToImport
	var unchanged, changed, ended int
	for i := range found {
		b := &found[i]
		b.previous, b.hasPrevious = r.checkpoint.findAndMarkPresentInSource(b.name)
		switch {
		case b.hasPrevious && b.previous.state == endedInTarget:
			ended++
		case b.hasPrevious && b.previous.state == changedInTarget:
			changed++
		case b.hasPrevious && b.previous.value.digest == b.value.digest && sameExpiry(b.previous.value.expiry,
			b.value.expiry):
			unchanged++
		default:
			pending = append(pending, b)
		}
	}
	r.updateSummary(func(s *Summary) { s.Unchanged += unchanged; s.Changed += changed; s.Ended += ended })
	for part := range chunkBySize(pending) {
		if err := r.writeAndCheckpointBatch(ctx, part); err != nil {
			return fmt.Errorf("write sessions to Hydrastore: %w", err)
		}
	}
	return nil
}

const transactionBytes = 256 << 10 // limit on the values in one transaction; a single value may exceed it

func chunkBySize(keys []*keyToImport) func(yield func([]*keyToImport) bool) {
	return func(yield func([]*keyToImport) bool) {
		for len(keys) > 0 {
			n, bytes := 0, 0
			for n < len(keys) {
				bytes += keys[n].value.size() + 16*len(keys[n].value.elements)
				if n > 0 && bytes > transactionBytes {
					break
				}
				n++
			}
			if !yield(keys[:n]) {
				return
			}
			keys = keys[n:]
		}
	}
}

func sameExpiry(a, b time.Time) bool {
	const slack = 2 * time.Second // allows for clock skew, and for the checkpoint's whole seconds
	return a.IsZero() == b.IsZero() && a.Sub(b).Abs() <= slack
}

// maxValueBytes is the largest value that any configuration allows.
const maxValueBytes = contract.MaxApplicationValueBytes

// maxElements bounds the size of imported collections: each is read with one command, which blocks the live Redis.
const maxElements = 100_000
