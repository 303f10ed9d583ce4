package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/api/redis"
	"github.com/hydrastore/hydrastore/keyspace"
)

// syncState is the state of a source key in Hydrastore.
type syncState uint8

const (
	inSync          syncState = iota // Hydrastore has the Redis value
	changedInTarget                  // the Redis value is stale
	endedInTarget                    // must not be imported again
)

// action is what a transaction does to a session.
type action uint8

const (
	actionNone action = iota
	actionCreate
	actionUpdate
	actionDelete
)

func newTarget(o *goredis.Options) *goredis.Client {
	to := *o
	to.ClientName, to.DisableIdentity, to.MaintNotificationsConfig = redis.ImportName, true, noMaintNotifications()
	return goredis.NewClient(&to)
}

// decide compares a key in Redis with its state in Hydrastore. A missing string or hash without a TTL may be a session
// that the policy has expired; a missing list, set or sorted set is a drained queue.
func decide(b *item, target *value, now time.Time) (action, syncState) {
	switch {
	case target.kind == keyspace.TypeNone && b.hasPrevious && now.Before(b.previous.value.expiry),
		target.kind == keyspace.TypeNone && b.hasPrevious && b.previous.value.expiry.IsZero() &&
			b.value.kind > keyspace.TypeHash:
		return actionNone, endedInTarget
	case target.kind == keyspace.TypeNone: // new, or expired here while still in use in Redis
		return actionCreate, inSync
	case target.digest != b.value.digest && !(b.hasPrevious && target.digest == b.previous.value.digest):
		return actionNone, changedInTarget
	case target.digest == b.value.digest && !expiresLater(b.value.expiry, target.expiry):
		return actionNone, inSync
	}
	return actionUpdate, inSync
}

// expiresLater reports whether expiry a is after expiry b. The zero time means never.
func expiresLater(a, b time.Time) bool {
	return !sameExpiry(a, b) && !b.IsZero() && (a.IsZero() || a.After(b))
}

// decideDelete handles a session that has ended in Redis. A user who has used it in Hydrastore since stays logged in.
func decideDelete(b *item, target *value) (action, syncState) {
	switch {
	case target.kind == keyspace.TypeNone:
		return actionNone, endedInTarget
	case target.digest != b.previous.value.digest || expiresLater(target.expiry, b.previous.value.expiry):
		return actionNone, changedInTarget
	}
	return actionDelete, endedInTarget
}

const (
	maxAttempts   = 12 // per transaction; with backoff, outlasts an election
	minBackoff    = 50 * time.Millisecond
	maxBackoff    = 5 * time.Second
	maxRejections = 2 // retries of a single key, whose outcome may only have been unknown
)

// save writes a batch to Hydrastore and records the outcomes in the checkpoint.
func (r *run) save(ctx context.Context, all []*item) error {
	results, err := r.transactWithRetry(ctx, all)
	if err != nil {
		return err
	}
	var done, rejected []*item
	var actions []action
	for i, b := range all {
		if b.rejection = results[i].err; b.rejection != nil {
			rejected = append(rejected, b)
			continue
		}
		done, actions = append(done, b), append(actions, results[i].action)
	}
	if err := r.checkpoint.add(done); err != nil {
		return err
	}
	r.count(func(s *Summary) {
		for i, b := range done {
			s.add(actions[i], b.state)
		}
	})
	return r.saveIndividually(ctx, rejected)
}

// transactWithRetry retries a transaction, which fails on a concurrent change and while the cluster has no leader.
func (r *run) transactWithRetry(ctx context.Context, all []*item) ([]result, error) {
	pause := minBackoff
	for attempt := 1; ; attempt++ {
		results, err := r.transact(ctx, all)
		if err == nil || attempt == maxAttempts || isPermanent(err) {
			return results, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		pause = min(2*pause, maxBackoff)
	}
}

// saveIndividually retries rejected keys one by one, because the whole transaction may have been rejected.
func (r *run) saveIndividually(ctx context.Context, rejected []*item) error {
	for _, b := range rejected {
		if b.rejections++; b.rejections > maxRejections {
			r.count(func(s *Summary) { s.Rejected[strings.TrimPrefix(b.rejection.Error(), "ERR ")]++ })
			continue
		}
		if err := r.save(ctx, []*item{b}); err != nil {
			return err
		}
	}
	return nil
}

// isPermanent reports whether a retry cannot succeed.
func isPermanent(err error) bool {
	return errors.Is(err, context.Canceled) || hasCode(err, "NOAUTH", "WRONGPASS", "OOM")
}

// isRejection reports whether a single session may have caused the error, so that the others can still be imported.
func isRejection(err error) bool { return hasCode(err, "ERR", "TOOLARGE", "NOPERM", "EXECABORT") }

// hasCode reports whether err is an error reply whose first word is one of codes.
func hasCode(err error, codes ...string) bool {
	var reply goredis.Error
	if !errors.As(err, &reply) {
		return false
	}
	code, _, _ := strings.Cut(reply.Error(), " ")
	return slices.Contains(codes, code)
}

type result struct {
	action action
	err    error // of this key only
}

// transact applies a batch atomically, unless one of its keys changes concurrently.
func (r *run) transact(ctx context.Context, all []*item) ([]result, error) {
	names := make([]string, len(all))
	for i, b := range all {
		names[i] = b.name
	}
	results := make([]result, len(all))
	err := r.to.Watch(ctx, func(tx *goredis.Tx) error {
		target, err := readTarget(ctx, tx, all)
		if err != nil {
			return err
		}
		commands := make([][]goredis.Cmder, len(all))
		some := false
		now := time.Now()
		_, err = tx.TxPipelined(ctx, func(p goredis.Pipeliner) error {
			for i, b := range all {
				if b.deleted {
					results[i].action, b.state = decideDelete(b, &target[i])
				} else {
					results[i].action, b.state = decide(b, &target[i], now)
				}
				commands[i] = b.queue(ctx, p, results[i].action, &target[i], now)
				some = some || len(commands[i]) > 0
			}
			return nil
		})
		if !some {
			return nil
		}
		if errors.Is(err, goredis.TxFailedErr) || isTransportError(err) || err != nil && !isRejection(err) {
			return err
		}
		for i, b := range all {
			for _, c := range commands[i] {
				results[i].err = cmp.Or(results[i].err, c.Err())
			}
			if exists, ok := last(commands[i]).(*goredis.IntCmd); ok && results[i].action == actionCreate && exists.Val() == 0 {
				results[i].action, b.state = actionNone, endedInTarget // Hydrastore has a tombstone that the checkpoint lacked
			}
		}
		return nil
	}, names...)
	return results, err
}

func last(commands []goredis.Cmder) goredis.Cmder {
	if len(commands) == 0 {
		return nil
	}
	return commands[len(commands)-1]
}

// queue adds the commands for an action. After a create, the last command checks that the key exists.
func (b *item) queue(
	ctx context.Context, p goredis.Pipeliner, a action, target *value, now time.Time,
) (commands []goredis.Cmder) {
	if a == actionDelete {
		return []goredis.Cmder{p.Del(ctx, b.name)}
	}
	if a != actionCreate && a != actionUpdate {
		return nil
	}
	expiry := b.value.expiry
	if a == actionUpdate && expiresLater(target.expiry, expiry) { // touched in Hydrastore since
		expiry = target.expiry
	}
	commands = append(commands, p.Del(ctx, b.name), p.Do(ctx, b.value.writeCommand(b.name)...))
	if !expiry.IsZero() {
		commands = append(commands, p.PExpire(ctx, b.name, max(expiry.Sub(now), time.Millisecond)))
	}
	if a == actionCreate {
		commands = append(commands, p.Exists(ctx, b.name))
	}
	return commands
}

// readTarget reads the keys' current values from Hydrastore.
func readTarget(ctx context.Context, tx *goredis.Tx, all []*item) ([]value, error) {
	target, reads, p := make([]value, len(all)), make([]func() (value, error), len(all)), tx.Pipeline()
	for i, b := range all {
		reads[i] = queueRead(ctx, p, b.value.kind, b.name)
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

func (s *Summary) add(a action, f syncState) {
	switch {
	case a == actionCreate:
		s.Imported++
	case a == actionUpdate:
		s.Updated++
	case a == actionDelete:
		s.LoggedOut++
	case f == endedInTarget:
		s.Ended++
	case f == changedInTarget:
		s.Changed++
	default:
		s.Unchanged++
	}
}

// deleteLoggedOut deletes previously imported sessions that have since ended in Redis.
func (r *run) deleteLoggedOut(ctx context.Context) error {
	gone, err := r.checkpoint.missing(time.Now())
	if err != nil {
		return err
	}
	for len(gone) > 0 {
		n := min(len(gone), batchSize)
		if err := r.save(ctx, gone[:n]); err != nil {
			return fmt.Errorf("delete sessions that have ended in Redis: %w", err)
		}
		gone = gone[n:]
	}
	return nil
}
