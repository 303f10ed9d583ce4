package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// targetKeyState is the state of a source key in Hydrastore.
type targetKeyState uint8

const (
	inSync          targetKeyState = iota // Hydrastore has the Redis value
	changedInTarget                       // the Redis value is stale
	endedInTarget                         // must not be imported again
)

// targetKeyAction is what a transaction does to a session.
type targetKeyAction uint8

const (
	actionNone targetKeyAction = iota
	actionCreate
	actionUpdate
	actionDelete
)

func newTargetClient(o *goredis.Options) *goredis.Client {
	to := *o
	to.ClientName, to.DisableIdentity = redis.ImportName, true
	to.MaintNotificationsConfig = disabledMaintenanceNotifications()
	return goredis.NewClient(&to)
}

// decideImportAction compares a key in Redis with its state in Hydrastore. An imported key that is missing before its
// expiry was deleted there, as by a logout or by a worker that drained a queue.
func decideImportAction(key *keyToImport, target *redisValue, now time.Time) (targetKeyAction, targetKeyState) {
	switch {
	case target.kind == keyspace.TypeNone && key.hasPrevious && now.Before(key.previous.value.expiry),
		target.kind == keyspace.TypeNone && key.hasPrevious && key.previous.value.expiry.IsZero():
		return actionNone, endedInTarget
	case target.kind == keyspace.TypeNone: // a new key, or one that expired in Hydrastore while still in use in Redis
		return actionCreate, inSync
	case target.digest != key.value.digest && !(key.hasPrevious && target.digest == key.previous.value.digest):
		return actionNone, changedInTarget
	case target.digest == key.value.digest && !expiresLater(key.value.expiry, target.expiry):
		return actionNone, inSync
	}
	return actionUpdate, inSync
}

// expiresLater reports whether expiry a is after expiry b. The zero time means never.
func expiresLater(a, b time.Time) bool {
	return !sameExpiry(a, b) && !b.IsZero() && (a.IsZero() || a.After(b))
}

// decideActionForDeletedKey decides whether to delete an imported session that no longer exists in Redis. It keeps a
// session that has been used in Hydrastore since the import.
func decideActionForDeletedKey(key *keyToImport, target *redisValue) (targetKeyAction, targetKeyState) {
	switch {
	case target.kind == keyspace.TypeNone:
		return actionNone, endedInTarget
	case target.digest != key.previous.value.digest || expiresLater(target.expiry, key.previous.value.expiry):
		return actionNone, changedInTarget
	}
	return actionDelete, endedInTarget
}

const (
	maxAttempts   = 12 // per request; with backoff, outlasts an election
	minBackoff    = 50 * time.Millisecond
	maxBackoff    = 5 * time.Second
	maxRejections = 2 // retries of a rejected key, since the error may only have meant an unknown outcome
)

// writeAndCheckpointBatch writes a batch to Hydrastore and records the outcomes in the checkpoint.
func (r *importRun) writeAndCheckpointBatch(ctx context.Context, keys []*keyToImport) error {
	var results []keyImportResult
	err := withRetries(ctx, func() (err error) {
		results, err = r.writeBatchTransaction(ctx, keys)
		return err
	})
	if err != nil {
		return err
	}
	var done, rejected []*keyToImport
	var actions []targetKeyAction
	for i, b := range keys {
		if b.rejection = results[i].err; b.rejection != nil {
			rejected = append(rejected, b)
			continue
		}
		done, actions = append(done, b), append(actions, results[i].action)
	}
	if err := r.checkpoint.appendImportOutcomes(done); err != nil {
		return err
	}
	r.updateSummary(func(s *Summary) {
		for i, b := range done {
			s.countOutcome(actions[i], b.state)
		}
	})
	return r.writeIndividually(ctx, rejected)
}

// withRetries repeats a request to Hydrastore, which fails on a concurrent change and while the cluster has no leader.
func withRetries(ctx context.Context, request func() error) error {
	pause := minBackoff
	for attempt := 1; ; attempt++ {
		err := request()
		if err == nil || attempt == maxAttempts || isPermanentError(err) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		pause = min(2*pause, maxBackoff)
	}
}

// writeIndividually retries rejected keys one by one, because the whole transaction may have been rejected.
func (r *importRun) writeIndividually(ctx context.Context, rejected []*keyToImport) error {
	for _, b := range rejected {
		b.rejections++
		if b.rejections > maxRejections {
			r.updateSummary(func(s *Summary) { s.Rejected[strings.TrimPrefix(b.rejection.Error(), "ERR ")]++ })
			continue
		}
		if err := r.writeAndCheckpointBatch(ctx, []*keyToImport{b}); err != nil {
			return err
		}
	}
	return nil
}

// isPermanentError reports whether a retry cannot succeed.
func isPermanentError(err error) bool {
	return errors.Is(err, context.Canceled) || hasErrorCode(err, "NOAUTH", "WRONGPASS", "OOM")
}

// isPerKeyError reports whether a single session may have caused the error, so that the others can still be imported.
func isPerKeyError(err error) bool {
	return hasErrorCode(err, "ERR", "TOOLARGE", "NOPERM", "EXECABORT")
}

// hasErrorCode reports whether err is an error reply whose first word is one of codes.
func hasErrorCode(err error, codes ...string) bool {
	var reply goredis.Error
	if !errors.As(err, &reply) {
		return false
	}
	code, _, _ := strings.Cut(reply.Error(), " ")
	return slices.Contains(codes, code)
}

type keyImportResult struct {
	action targetKeyAction
	err    error // of this key only
}

// writeBatchTransaction applies a batch atomically, unless one of its keys changes concurrently.
func (r *importRun) writeBatchTransaction(ctx context.Context, keys []*keyToImport) ([]keyImportResult, error) {
	names := make([]string, len(keys))
	for i, b := range keys {
		names[i] = b.name
	}
	results := make([]keyImportResult, len(keys))
	err := r.to.Watch(ctx, func(tx *goredis.Tx) error {
		target, err := readTargetValues(ctx, tx, keys)
		if err != nil {
			return err
		}
		staged, err := decideAndStage(ctx, tx, keys, target, results)
		if len(staged) > 0 {
			defer tx.Del(ctx, slices.Collect(maps.Values(staged))...) // they also expire
		}
		if err != nil {
			return err
		}
		commands := make([][]goredis.Cmder, len(keys))
		some := false
		_, err = tx.TxPipelined(ctx, func(p goredis.Pipeliner) error {
			for i, b := range keys {
				if results[i].err == nil {
					commands[i] = b.pipelineActionCommands(ctx, p, results[i].action, &target[i], staged[b])
				}
				some = some || len(commands[i]) > 0
			}
			return nil
		})
		if !some {
			return nil
		}
		if errors.Is(err, goredis.TxFailedErr) || isTransportError(err) {
			return err
		}
		if err != nil && !isPerKeyError(err) {
			return err
		}
		for i, b := range keys {
			for _, c := range commands[i] {
				results[i].err = cmp.Or(results[i].err, c.Err())
			}
			if exists, ok := lastCommand(commands[i]).(*goredis.IntCmd); ok && results[i].action == actionCreate &&
				exists.Val() == 0 {
				// Hydrastore ignored the write: the session has already ended there
				results[i].action, b.state = actionNone, endedInTarget
			}
		}
		return nil
	}, names...)
	return results, err
}

// decideAndStage sets the action of each result, and returns the temporary names of the values that it has staged.
func decideAndStage(
	ctx context.Context, tx *goredis.Tx, keys []*keyToImport, target []redisValue, results []keyImportResult,
) (map[*keyToImport]string, error) {
	staged, now := map[*keyToImport]string{}, time.Now()
	for i, b := range keys {
		if b.deleted {
			results[i].action, b.state = decideActionForDeletedKey(b, &target[i])
			continue
		}
		results[i].action, b.state = decideImportAction(b, &target[i], now)
		if results[i].action == actionNone {
			continue
		}
		name, err := b.value.stage(ctx, tx)
		if name != "" {
			staged[b] = name
		}
		if err != nil && !isPerKeyError(err) {
			return staged, err
		}
		results[i].err = err
	}
	return staged, nil
}

func lastCommand(commands []goredis.Cmder) goredis.Cmder {
	if len(commands) == 0 {
		return nil
	}
	return commands[len(commands)-1]
}

// pipelineActionCommands adds the commands for an action. After a create, the last command checks that the key exists.
func (key *keyToImport) pipelineActionCommands(
	ctx context.Context, p goredis.Pipeliner, a targetKeyAction, target *redisValue, staged string,
) (commands []goredis.Cmder) {
	if a == actionDelete {
		return []goredis.Cmder{p.Del(ctx, key.name)}
	}
	if a != actionCreate && a != actionUpdate {
		return nil
	}
	expiry := key.value.expiry
	if a == actionUpdate && expiresLater(target.expiry, expiry) { // touched in Hydrastore since
		expiry = target.expiry
	}
	commands = append(commands, p.Del(ctx, key.name))
	commands = append(commands, key.value.pipelineStore(ctx, p, key.name, staged)...)
	if !expiry.IsZero() {
		commands = append(commands, p.PExpire(ctx, key.name, max(time.Until(expiry), time.Millisecond)))
	}
	if a == actionCreate {
		commands = append(commands, p.Exists(ctx, key.name))
	}
	return commands
}

// readTargetValues reads the keys' current values from Hydrastore.
func readTargetValues(ctx context.Context, tx *goredis.Tx, keys []*keyToImport) ([]redisValue, error) {
	target := make([]redisValue, len(keys))
	reads := make([]func() (redisValue, error), len(keys))
	p := tx.Pipeline()
	for i, b := range keys {
		reads[i] = pipelineReadValueAndTTL(ctx, p, b.value.kind, b.name)
	}
	_, err := p.Exec(ctx)
	if isTransportError(err) {
		return nil, err
	}
	for i, read := range reads {
		if target[i], err = read(); err != nil {
			return nil, fmt.Errorf("read from Hydrastore: %w", err)
		}
	}
	return target, nil
}

func (s *Summary) countOutcome(a targetKeyAction, state targetKeyState) {
	switch {
	case a == actionCreate:
		s.Imported++
	case a == actionUpdate:
		s.Updated++
	case a == actionDelete:
		s.LoggedOut++
	case state == endedInTarget:
		s.Ended++
	case state == changedInTarget:
		s.Changed++
	default:
		s.Unchanged++
	}
}

// deleteSessionsEndedInSource deletes previously imported sessions that have since ended in Redis.
func (r *importRun) deleteSessionsEndedInSource(ctx context.Context) error {
	gone, err := r.checkpoint.keysDeletedInSource(time.Now())
	if err != nil {
		return err
	}
	for len(gone) > 0 {
		n := min(len(gone), batchSize)
		if err := r.writeAndCheckpointBatch(ctx, gone[:n]); err != nil {
			return fmt.Errorf("delete sessions that have ended in Redis: %w", err)
		}
		gone = gone[n:]
	}
	return nil
}
