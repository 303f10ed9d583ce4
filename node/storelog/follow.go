package storelog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// term is what all entries and the log say alike: there are no leaders.
	term = 1
	// readAtOnce is how many entries one question asks for: at most 4 MiB.
	readAtOnce = 16
	// goneTries is how often an entry that is missing may have been compacted meanwhile, before it counts as lost.
	goneTries = 3
)

// errDiverged says that the store does not have what this server has applied.
var errDiverged = errors.New("the store has another history")

// place is how far this server has applied the log.
type place struct {
	number uint64 // of the last entry; 0 = none
	id     string // of that
	steps  []step // entries that were applied and may still be in the store, oldest first
}

// step is what it takes to delete an entry.
type step struct {
	number      uint64
	id, version string
}

// forget returns the steps up to a number, and keeps the others.
func (p *place) forget(upTo uint64) []step {
	n := 0
	for n < len(p.steps) && p.steps[n].number <= upTo {
		n++
	}
	old := p.steps[:n]
	p.steps = slices.Clone(p.steps[n:])
	return old
}

// readHead reads the head, and begins the log if the store has none.
func (l *Log) readHead(ctx context.Context) (*head, error) {
	for {
		records, now, err := l.store.Get(ctx, headName)
		if err != nil {
			return nil, err
		}
		l.clock.hear(now)
		known := l.known.Load()
		switch r := records[0]; {
		case r.Version == "":
			if err := l.begin(ctx); err != nil {
				return nil, err
			}
		case known != nil && known.version == r.Version:
			return known, nil
		default:
			return decodeHead(r)
		}
	}
}

// begin writes the first head. Another server may be faster.
func (l *Log) begin(ctx context.Context) error {
	value, err := (&head{Format: headFormat, History: newID(), Key: l.self.Key}).encode()
	if err != nil {
		return err
	}
	if _, err = l.store.Put(ctx, headName, value, ""); errors.Is(err, ErrChanged) {
		return nil
	}
	return err
}

// follow applies what is missing up to a head that was read or written by this server.
func (l *Log) follow(ctx context.Context, h *head) error {
	if h == l.known.Load() {
		return nil
	}
	l.following.Lock()
	defer l.following.Unlock()
	err := l.followLocked(ctx, h)
	if ctx.Err() == nil {
		l.setRefusal(err)
	}
	return err
}

// setRefusal remembers why this server cannot follow, and says it once.
func (l *Log) setRefusal(err error) {
	before := l.refusal.Load()
	if err == nil {
		l.refusal.Store(nil)
		return
	}
	if l.refusal.Store(&err); before == nil || (*before).Error() != err.Error() {
		l.logger.Warn("this server cannot read the log in its store, so it serves nobody; trying again: check the store",
			slog.Any("error", err))
	}
}

func (l *Log) followLocked(ctx context.Context, h *head) (err error) {
	known := l.known.Load()
	if known != nil && h.version == known.version {
		return nil
	}
	// Two heads may be looked at in another order than they were read in. One that is read from here on is not older
	// than what is applied.
	latest := known != nil && h.Change <= known.Change
	if latest {
		if h, err = l.readHead(ctx); err != nil {
			return err
		}
	}
	for tries := 0; ; tries++ {
		err := l.advance(ctx, h)
		if latest && errors.Is(err, errDiverged) {
			err = l.restart(ctx, h)
		}
		switch {
		case err == nil:
			l.accept(h)
			return nil
		case errors.Is(err, errGone) && tries == goneTries:
			return &session.Error{
				Code:       session.CodeUnavailable,
				RetryAfter: time.Second,
				Message:    "the store has lost a part of the log that its head names",
				Err:        err,
			}
		case !errors.Is(err, errDiverged) && !errors.Is(err, errGone) && !errors.Is(err, ErrChanged):
			return err
		}
		if h, err = l.readHead(ctx); err != nil {
			return err
		}
		latest = true
	}
}

// accept notes a head that is applied whole.
func (l *Log) accept(h *head) {
	known := l.known.Load()
	l.known.Store(h)
	if known != nil && known.KeyChange != 0 && h.KeyChange == 0 && h.Key == l.self.Key {
		l.logger.Info("re-encryption finished", "key", l.config.Keys.ID())
	}
	if known == nil || known.Snapshot.ID == h.Snapshot.ID {
		return
	}
	l.snapshots.bytes.Store(0)
	if !l.snapshots.writing.Load() { // otherwise this server may have to delete them
		l.place.forget(h.Previous.Number)
	}
}

// advance applies the entries up to a head that continues what is applied. errDiverged: it does not.
func (l *Log) advance(ctx context.Context, h *head) error {
	if h.Number < l.place.number {
		return errDiverged
	}
	if l.place.number < h.Previous.Number || l.place.number == 0 && h.Snapshot.Number > 0 {
		if err := l.load(ctx, h.Snapshot); err != nil {
			return err
		}
	}
	if id, known := h.idAt(l.place.number); known && id != l.place.id {
		return errDiverged
	}
	var ids []string
	if h.Number > l.place.number {
		var err error
		if ids, err = l.path(ctx, h, max(1, l.place.number)); err != nil {
			return err
		}
		if l.place.number > 0 {
			if ids[0] != l.place.id {
				return errDiverged
			}
			ids = ids[1:]
		}
	}
	l.history.Store(&h.History)
	return l.applyAll(ctx, ids)
}

// restart forgets what this server has applied, because the store has lost a part of it, and starts from the store's
// snapshot. Index tokens of the old history mean nothing from then on, at all servers.
func (l *Log) restart(ctx context.Context, h *head) error {
	if h.History == l.ID() {
		next := h.next()
		next.History = newID()
		if err := l.putHead(ctx, next, h.version); err != nil {
			return err
		}
		*h = *next // nobody else has seen it
	}
	l.logger.Error("the store has lost entries that were acknowledged: this server starts again from what the store has",
		slog.Uint64("applied", l.place.number), slog.Uint64("stored", h.Number))
	l.metrics.losses.Inc()
	l.history.Store(&h.History)
	if err := l.load(ctx, h.Snapshot); err != nil {
		return err
	}
	select {
	case l.seedAgain <- struct{}{}:
	default:
	}
	return l.advance(ctx, h)
}

// putHead writes a head in the place of the one with a version.
func (l *Log) putHead(ctx context.Context, h *head, was string) error {
	if h.Key != l.self.Key {
		h.Key, h.KeyChange = l.self.Key, h.Change
	}
	value, err := h.encode()
	if err != nil {
		return err
	}
	h.version, err = l.store.Put(ctx, headName, value, was)
	return err
}

func (l *Log) applyAll(ctx context.Context, ids []string) error {
	for len(ids) > 0 {
		group := ids[:min(len(ids), readAtOnce)]
		entries, err := l.entries(ctx, group)
		if err != nil {
			return err
		}
		for i, e := range entries {
			if err := l.apply(group[i], e); err != nil {
				return err
			}
		}
		ids = ids[len(group):]
	}
	return nil
}

// entries gives the entries with these ids. Those that this server has written itself it need not read.
func (l *Log) entries(ctx context.Context, ids []string) ([]entry, error) {
	all := make([]entry, len(ids))
	var missing []string
	var places []int
	for i, id := range ids {
		if w, own := l.waiting.Load(id); own {
			all[i] = w.(*write).entry
			continue
		}
		missing, places = append(missing, id), append(places, i)
	}
	if len(missing) == 0 {
		return all, nil
	}
	read, err := l.readEntries(ctx, missing)
	if err != nil {
		return nil, err
	}
	for i, e := range read {
		all[places[i]] = e
	}
	return all, nil
}

// apply applies the next entry, and answers those who wait for it here.
func (l *Log) apply(id string, e entry) error {
	if ahead := time.Duration(e.clockMS-l.clock.nowMS()) * time.Millisecond; l.config.MaxAhead > 0 &&
		ahead > l.config.MaxAhead {
		return &session.Error{Code: session.CodeUnavailable, RetryAfter: time.Second, Message: fmt.Sprintf(
			"another server has written an entry whose time is %v ahead of this server's clock: set the clocks of all "+
				"servers right (NTP)",
			ahead.Round(time.Second),
		)}
	}
	began := l.config.Monotonic()
	applied, err := l.machine.Apply(l.place.number+1, term, e.data)
	if err != nil {
		l.config.Fatal(fmt.Errorf("follow the log in the store: %w", err))
		return session.ErrInternal("follow the log", err)
	}
	l.metrics.applySeconds.Observe((l.config.Monotonic() - began).Seconds())
	l.place.number, l.place.id = applied.Index, id
	l.snapshots.bytes.Add(int64(len(e.data) + len(e.recent)))
	l.place.steps = append(l.place.steps, step{applied.Index, id, e.version})
	l.hooks.Applied(applied)
	l.applied.store(applied.Index)
	if w, own := l.waiting.Load(id); own {
		w := w.(*write)
		w.answered.Store(true)
		if len(w.commands) > 0 {
			w.commands.Answer(applied.Index, applied.Batches[0].Results)
		}
	}
	return nil
}
