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

// fate is what becomes of a session that Redis has.
type fate uint8

const (
	follows    fate = iota // Hydrastore has what Redis has
	hasChanged             // in Hydrastore since: what Redis has is old
	hasEnded               // likewise
)

// action is what a transaction does to a session.
type action uint8

const (
	nothingToDo action = iota
	create
	update
	end
)

func newTarget(o *goredis.Options) *goredis.Client {
	to := *o
	to.ClientName, to.DisableIdentity, to.MaintNotificationsConfig = redis.ImportName, true, quiet()
	return goredis.NewClient(&to)
}

// decide compares what Redis has with what lives in Hydrastore. A missing string or hash without a TTL may be a session
// that the policy has timed out; a missing list, set or sorted set is a drained queue.
func decide(b *brought, here *value, now time.Time) (action, fate) {
	switch {
	case here.kind == keyspace.TypeNone && b.known && now.Before(b.note.value.end),
		here.kind == keyspace.TypeNone && b.known && b.note.value.end.IsZero() && b.value.kind > keyspace.TypeHash:
		return nothingToDo, hasEnded
	case here.kind == keyspace.TypeNone: // or it has timed out here, while it was used in Redis
		return create, follows
	case here.digest != b.value.digest && !(b.known && here.digest == b.note.value.digest):
		return nothingToDo, hasChanged
	case here.digest == b.value.digest && !later(b.value.end, here.end):
		return nothingToDo, follows
	}
	return update, follows
}

// later reports whether a session would live longer with the end a than with b.
func later(a, b time.Time) bool {
	return !sameEnd(a, b) && !b.IsZero() && (a.IsZero() || a.After(b))
}

// decideEnd decides about a session that has ended in Redis. Who has used it in Hydrastore since is still logged in.
func decideEnd(b *brought, here *value) (action, fate) {
	switch {
	case here.kind == keyspace.TypeNone:
		return nothingToDo, hasEnded
	case here.digest != b.note.value.digest || later(here.end, b.note.value.end):
		return nothingToDo, hasChanged
	}
	return end, hasEnded
}

const (
	attempts     = 12 // of one transaction, with pauses between: longer than a new leader needs
	leastPause   = 50 * time.Millisecond
	mostPause    = 5 * time.Second
	errorRepeats = 2 // of a change that was refused alone: its outcome may only have been unknown
)

// save brings a batch into Hydrastore and notes what has become of it.
func (r *run) save(ctx context.Context, all []*brought) error {
	results, err := r.insist(ctx, all)
	if err != nil {
		return err
	}
	var done, refused []*brought
	var actions []action
	for i, b := range all {
		if b.refusal = results[i].err; b.refusal != nil {
			refused = append(refused, b)
			continue
		}
		done, actions = append(done, b), append(actions, results[i].action)
	}
	if err := r.notes.add(done); err != nil {
		return err
	}
	r.count(func(s *Summary) {
		for i, b := range done {
			s.add(actions[i], b.fate)
		}
	})
	return r.saveAlone(ctx, refused)
}

// insist repeats a transaction until it is done. A transaction fails when somebody changes a session meanwhile, and
// while the cluster has no leader.
func (r *run) insist(ctx context.Context, all []*brought) ([]result, error) {
	pause := leastPause
	for attempt := 1; ; attempt++ {
		results, err := r.transact(ctx, all)
		if err == nil || attempt == attempts || isFinal(err) {
			return results, err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		pause = min(2*pause, mostPause)
	}
}

// saveAlone tries refused sessions again one by one: the refusal may have been that of the whole transaction.
func (r *run) saveAlone(ctx context.Context, refused []*brought) error {
	for _, b := range refused {
		if b.refusals++; b.refusals > errorRepeats {
			r.count(func(s *Summary) { s.Refused[strings.TrimPrefix(b.refusal.Error(), "ERR ")]++ })
			continue
		}
		if err := r.save(ctx, []*brought{b}); err != nil {
			return err
		}
	}
	return nil
}

// isFinal reports whether it is useless to try again.
func isFinal(err error) bool {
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
	err    error // of this session alone
}

// transact does a batch at once, if nobody changes one of its sessions meanwhile.
func (r *run) transact(ctx context.Context, all []*brought) ([]result, error) {
	names := make([]string, len(all))
	for i, b := range all {
		names[i] = b.name
	}
	results := make([]result, len(all))
	err := r.to.Watch(ctx, func(tx *goredis.Tx) error {
		here, err := readHere(ctx, tx, all)
		if err != nil {
			return err
		}
		commands := make([][]goredis.Cmder, len(all))
		some := false
		now := time.Now()
		_, err = tx.TxPipelined(ctx, func(p goredis.Pipeliner) error {
			for i, b := range all {
				if b.gone {
					results[i].action, b.fate = decideEnd(b, &here[i])
				} else {
					results[i].action, b.fate = decide(b, &here[i], now)
				}
				commands[i] = b.queue(ctx, p, results[i].action, &here[i], now)
				some = some || len(commands[i]) > 0
			}
			return nil
		})
		if !some {
			return nil
		}
		if errors.Is(err, goredis.TxFailedErr) || broken(err) || err != nil && !isRejection(err) {
			return err
		}
		for i, b := range all {
			for _, c := range commands[i] {
				results[i].err = cmp.Or(results[i].err, c.Err())
			}
			if lives, asked := last(commands[i]).(*goredis.IntCmd); asked && results[i].action == create && lives.Val() == 0 {
				results[i].action, b.fate = nothingToDo, hasEnded // which Hydrastore knew, and the notes did not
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

// queue adds the commands that do an action. After create the last one asks whether the session lives.
func (b *brought) queue(
	ctx context.Context, p goredis.Pipeliner, a action, here *value, now time.Time,
) (commands []goredis.Cmder) {
	if a == end {
		return []goredis.Cmder{p.Del(ctx, b.name)}
	}
	if a != create && a != update {
		return nil
	}
	ends := b.value.end
	if a == update && later(here.end, ends) { // it was used here since
		ends = here.end
	}
	commands = append(commands, p.Del(ctx, b.name), p.Do(ctx, b.value.writeCommand(b.name)...))
	if !ends.IsZero() {
		commands = append(commands, p.PExpire(ctx, b.name, max(ends.Sub(now), time.Millisecond)))
	}
	if a == create {
		commands = append(commands, p.Exists(ctx, b.name))
	}
	return commands
}

// readHere reads what lives in Hydrastore.
func readHere(ctx context.Context, tx *goredis.Tx, all []*brought) ([]value, error) {
	here, reads, p := make([]value, len(all)), make([]func() (value, error), len(all)), tx.Pipeline()
	for i, b := range all {
		reads[i] = queueRead(ctx, p, b.value.kind, b.name)
	}
	_, err := p.Exec(ctx)
	if broken(err) {
		return nil, err
	}
	for i, read := range reads {
		if here[i], err = read(); err != nil {
			return nil, fmt.Errorf("read what Hydrastore has: %w", err)
		}
	}
	return here, nil
}

func (s *Summary) add(a action, f fate) {
	switch {
	case a == create:
		s.Brought++
	case a == update:
		s.Updated++
	case a == end:
		s.LoggedOut++
	case f == hasEnded:
		s.Ended++
	case f == hasChanged:
		s.Changed++
	default:
		s.Unchanged++
	}
}

// endLoggedOut ends the sessions that were brought by an earlier run and have ended in Redis since.
func (r *run) endLoggedOut(ctx context.Context) error {
	gone, err := r.notes.missing(time.Now())
	if err != nil {
		return err
	}
	for len(gone) > 0 {
		n := min(len(gone), batchNames)
		if err := r.save(ctx, gone[:n]); err != nil {
			return fmt.Errorf("end sessions that have ended in Redis: %w", err)
		}
		gone = gone[n:]
	}
	return nil
}
