package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/internal/attempt"
	"github.com/hydrastore/hydrastore/session"
)

// Store is a storelog.Store in Redis.
type Store struct {
	config         Config
	client         client
	put, delete    luaScript
	putAllowingOOM luaScript
	health         serverHealth
	stop           context.CancelFunc
	background     sync.WaitGroup
	closing        sync.Once
	closeErr       error
}

var _ storelog.Store = (*Store)(nil)

// Open returns a Store. It waits at most DialTimeout for Redis and succeeds even if Redis is down; Ready then fails
// until it is up.
func Open(ctx context.Context, c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("open Redis: %w", err)
	}
	c = c.withDefaults()
	s := &Store{
		config: c, client: newClient(c), put: newLuaScript(putScript), delete: newLuaScript(deleteScript),
		putAllowingOOM: newLuaScript(allowOOM + putScript),
	}
	s.health.freeBytes.Store(storelog.Unlimited)
	c.logRiskySettings()
	first, cancel := context.WithTimeout(ctx, c.DialTimeout)
	s.checkHealth(first)
	cancel()
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stop = stop
	s.background.Go(func() { s.watchHealth(background) })
	return s, nil
}

// Close closes the connections. Calls in flight may fail.
func (s *Store) Close() error {
	s.closing.Do(func() {
		s.stop()
		s.background.Wait()
		s.closeErr = s.client.Close()
	})
	return s.closeErr
}

// recordNameSetKey returns the key of the set of record names. It is also the prefix of the records' keys.
func (s *Store) recordNameSetKey() string { return s.config.Prefix + ":{log}" }

func (s *Store) recordKey(name string) string { return s.recordNameSetKey() + ":" + name }

// Get implements storelog.Store.
func (s *Store) Get(ctx context.Context, names ...string) (records []storelog.Record, now time.Time, err error) {
	if err := s.checkUsable(ctx); err != nil {
		return nil, time.Time{}, err
	}
	err = retryPolicy().Read(ctx, func() error {
		if records, now, err = s.get(ctx, names); err != nil {
			return classifyError(err)
		}
		return nil
	})
	return records, now, err
}

func (s *Store) get(ctx context.Context, names []string) ([]storelog.Record, time.Time, error) {
	var clock func() (time.Time, error)
	values := make([]*goredis.StringCmd, len(names))
	err := s.runPipeline(ctx, func(pipe goredis.Pipeliner) {
		clock = s.queueTimeCommand(ctx, pipe)
		for i, name := range names {
			values[i] = pipe.Get(ctx, s.recordKey(name))
		}
	})
	if err != nil {
		return nil, time.Time{}, err
	}
	now, err := clock()
	records := make([]storelog.Record, len(names))
	for i, name := range names {
		if err == nil {
			records[i], err = recordFromReply(name, values[i])
		}
	}
	return records, now, err
}

func recordFromReply(name string, value *goredis.StringCmd) (storelog.Record, error) {
	text, err := value.Result()
	switch {
	case errors.Is(err, goredis.Nil):
		return storelog.Record{Name: name}, nil
	case err != nil:
		return storelog.Record{}, err
	case len(text) < versionBytes:
		return storelog.Record{}, session.Errorf(session.CodeInternal, "a key in Redis does not hold a valid record")
	}
	version := strings.Clone(text[:versionBytes]) // the log keeps it long after the value
	return storelog.Record{Name: name, Version: version, Value: []byte(text[versionBytes:])}, nil
}

// queueTimeCommand appends a request for the server's time. Call the returned function after the pipeline has run.
func (s *Store) queueTimeCommand(ctx context.Context, pipe goredis.Pipeliner) func() (time.Time, error) {
	if len(s.config.Cluster) == 0 {
		return pipe.Time(ctx).Result
	}
	cmd := pipe.Eval(ctx, clockScript, []string{s.recordNameSetKey()})
	return func() (time.Time, error) {
		parts, err := cmd.Int64Slice()
		if err != nil || len(parts) != 2 {
			return time.Time{}, errors.Join(err, cmd.Err())
		}
		return time.Unix(parts[0], parts[1]*1000), nil
	}
}

// Put implements storelog.Store.
func (s *Store) Put(
	ctx context.Context, name string, value []byte, expectedVersion string, options ...storelog.WriteOption,
) (string, error) {
	o := storelog.NewWriteOptions(options)
	version := newVersion()
	program := s.put
	if o.IgnoreMemoryLimit {
		program = s.putAllowingOOM
	}
	addName := func(pipe goredis.Pipeliner) {
		switch {
		case expectedVersion != "":
		case o.IgnoreMemoryLimit:
			pipe.Eval(ctx, addNameScript, []string{s.recordNameSetKey()}, name)
		default:
			pipe.ZAdd(ctx, s.recordNameSetKey(), goredis.Z{Member: name})
		}
	}
	keys, args := s.appendRequired([]string{s.recordKey(name)}, []any{expectedVersion, version, value}, o)
	if err := s.runWriteScript(ctx, program, keys, addName, args...); err != nil {
		return "", err
	}
	return version, nil
}

// Delete implements storelog.Store.
func (s *Store) Delete(ctx context.Context, name, expectedVersion string, options ...storelog.WriteOption) error {
	keys, args := s.appendRequired([]string{s.recordKey(name), s.recordNameSetKey()}, []any{expectedVersion, name},
		storelog.NewWriteOptions(options))
	return s.runWriteScript(ctx, s.delete, keys, func(goredis.Pipeliner) {}, args...)
}

// appendRequired appends the required records to the keys and arguments of a script.
func (s *Store) appendRequired(keys []string, args []any, o storelog.WriteOptions) ([]string, []any) {
	for _, r := range o.Required {
		keys, args = append(keys, s.recordKey(r.Name)), append(args, r.Version)
	}
	return keys, args
}

// Scan implements storelog.Store, in name order.
func (s *Store) Scan(ctx context.Context, after string, limit int) (page []storelog.Record, next string, err error) {
	if err := s.checkUsable(ctx); err != nil {
		return nil, "", err
	}
	from := "-"
	if after != "" {
		from = "(" + after
	}
	var names []string
	err = retryPolicy().Read(ctx, func() error {
		var found *goredis.StringSliceCmd
		err := s.runPipeline(ctx, func(pipe goredis.Pipeliner) {
			found = pipe.ZRangeByLex(ctx, s.recordNameSetKey(), &goredis.ZRangeBy{Min: from, Max: "+", Count: int64(limit)})
		})
		names = found.Val()
		if err != nil {
			return classifyError(err)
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
	if len(gone) > 0 { // the next Scan retries
		_ = s.runPipeline(ctx, func(pipe goredis.Pipeliner) { pipe.ZRem(ctx, s.recordNameSetKey(), gone...) })
	}
	return page, next, nil
}

// checkUsable returns an error if ctx is done or Redis is unsafe to use.
func (s *Store) checkUsable(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return (&attempt.StoreError{
			Code: session.CodeUnavailable, Message: "the request has ended", Cause: err,
		}).NotAppliedError()
	}
	return s.health.unsafeConfigError()
}
