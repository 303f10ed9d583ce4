package redis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/internal/attempt"
	"github.com/hydrastore/hydrastore/session"
)

// Store is a storelog.Store in Redis.
type Store struct {
	config      Config
	client      client
	put, delete script
	health      health
	stop        context.CancelFunc
	background  sync.WaitGroup
	closing     sync.Once
	closeErr    error
}

var _ storelog.Store = (*Store)(nil)

// Open makes a Store. It waits for Redis no longer than one connection may take, and succeeds when Redis is away: Ready
// then says so until it is there.
func Open(ctx context.Context, c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("open Redis: %w", err)
	}
	c = c.withDefaults()
	s := &Store{config: c, client: newClient(c), put: newScript(putScript), delete: newScript(deleteScript)}
	c.warn()
	first, cancel := context.WithTimeout(ctx, c.DialTimeout)
	s.checkHealth(first)
	cancel()
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stop = stop
	s.background.Go(func() { s.watchHealth(life) })
	return s, nil
}

// Close gives the connections up. Calls under way may fail.
func (s *Store) Close() error {
	s.closing.Do(func() {
		s.stop()
		s.background.Wait()
		s.closeErr = s.client.Close()
	})
	return s.closeErr
}

// index is the key of the names of all records. The keys of the records begin with it.
func (s *Store) index() string { return s.config.Prefix + ":{log}" }

func (s *Store) key(name string) string { return s.index() + ":" + name }

// Get implements storelog.Store.
func (s *Store) Get(ctx context.Context, names ...string) (records []storelog.Record, now time.Time, err error) {
	if err := s.usable(ctx); err != nil {
		return nil, time.Time{}, err
	}
	err = attempts().Read(ctx, func() error {
		if records, now, err = s.get(ctx, names); err != nil {
			return judge(err)
		}
		return nil
	})
	return records, now, err
}

func (s *Store) get(ctx context.Context, names []string) ([]storelog.Record, time.Time, error) {
	var clock func() (time.Time, error)
	values := make([]*goredis.StringCmd, len(names))
	err := s.ask(ctx, func(pipe goredis.Pipeliner) {
		clock = s.askClock(ctx, pipe)
		for i, name := range names {
			values[i] = pipe.Get(ctx, s.key(name))
		}
	})
	if err != nil {
		return nil, time.Time{}, err
	}
	now, err := clock()
	records := make([]storelog.Record, len(names))
	for i, name := range names {
		if err == nil {
			records[i], err = record(name, values[i])
		}
	}
	return records, now, err
}

func record(name string, value *goredis.StringCmd) (storelog.Record, error) {
	text, err := value.Result()
	switch {
	case errors.Is(err, goredis.Nil):
		return storelog.Record{Name: name}, nil
	case err != nil:
		return storelog.Record{}, err
	case len(text) < versionBytes:
		return storelog.Record{}, session.Errorf(session.CodeInternal, "Redis holds something else where a record should be")
	}
	return storelog.Record{Name: name, Version: text[:versionBytes], Value: []byte(text[versionBytes:])}, nil
}

// askClock adds the question for the time to a pipeline. Call what it returns when the pipeline has run.
func (s *Store) askClock(ctx context.Context, pipe goredis.Pipeliner) func() (time.Time, error) {
	if len(s.config.Cluster) == 0 {
		return pipe.Time(ctx).Result
	}
	cmd := pipe.Eval(ctx, clockScript, []string{s.index()})
	return func() (time.Time, error) {
		parts, err := cmd.Int64Slice()
		if err != nil || len(parts) != 2 {
			return time.Time{}, errors.Join(err, cmd.Err())
		}
		return time.Unix(parts[0], parts[1]*1000), nil
	}
}

// Put implements storelog.Store.
func (s *Store) Put(ctx context.Context, name string, value []byte, was string) (string, error) {
	version := newVersion()
	add := func(goredis.Pipeliner) {}
	if was == "" {
		add = func(pipe goredis.Pipeliner) { pipe.ZAdd(ctx, s.index(), goredis.Z{Member: name}) }
	}
	if err := s.write(ctx, s.put, []string{s.key(name)}, add, was, version, value); err != nil {
		return "", err
	}
	return version, nil
}

// Delete implements storelog.Store.
func (s *Store) Delete(ctx context.Context, name, was string) error {
	return s.write(ctx, s.delete, []string{s.key(name), s.index()}, func(goredis.Pipeliner) {}, was, name)
}

// Scan implements storelog.Store, in the order of the names.
func (s *Store) Scan(ctx context.Context, after string, limit int) (page []storelog.Record, next string, err error) {
	if err := s.usable(ctx); err != nil {
		return nil, "", err
	}
	from := "-"
	if after != "" {
		from = "(" + after
	}
	var names []string
	err = attempts().Read(ctx, func() error {
		var found *goredis.StringSliceCmd
		err := s.ask(ctx, func(pipe goredis.Pipeliner) {
			found = pipe.ZRangeByLex(ctx, s.index(), &goredis.ZRangeBy{Min: from, Max: "+", Count: int64(limit)})
		})
		if names = found.Val(); err != nil {
			return judge(err)
		}
		return nil
	})
	if err != nil || len(names) == 0 {
		return nil, "", err
	}
	if len(names) == limit {
		next = names[limit-1]
	}
	records, _, err := s.Get(ctx, names...)
	if err != nil {
		return nil, "", err
	}
	var gone []any
	for _, r := range records {
		if r.Version == "" {
			gone = append(gone, r.Name)
		} else {
			page = append(page, r)
		}
	}
	if len(gone) > 0 { // the next Scan tries again
		_ = s.ask(ctx, func(pipe goredis.Pipeliner) { pipe.ZRem(ctx, s.index(), gone...) })
	}
	return page, next, nil
}

// usable says why nothing should be sent: ctx has ended, or Redis would lose what it is given.
func (s *Store) usable(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return (&attempt.Fault{Code: session.CodeUnavailable, Message: "the request has ended", Cause: err}).Refusal()
	}
	return s.health.unfit()
}
