package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/session"
)

// probeInterval is how often the settings of a healthy server are checked again.
const probeInterval = time.Minute

// serverHealth is the last known state of Redis. One goroutine writes it; any may read it.
type serverHealth struct {
	state        atomic.Pointer[session.Error] // nil = available
	unsafeReason atomic.Pointer[session.Error] // non-nil = available but unsafe to use
	freeBytes    atomic.Int64                  // below maxmemory; a write that gets OOM also sets it
	maxMemory    atomic.Int64                  // in bytes; 0 = no limit is known
	lastProbe    time.Time                     // zero after an outage
	warned       map[string]bool
}

func (h *serverHealth) unsafeConfigError() error {
	if e := h.unsafeReason.Load(); e != nil {
		return e
	}
	return nil
}

// Ready implements storelog.Store.
func (s *Store) Ready() error {
	if err := s.health.unsafeConfigError(); err != nil {
		return err
	}
	if e := s.health.state.Load(); e != nil {
		return e
	}
	return nil
}

// FreeBytes implements storelog.Store. If Redis denies INFO, it is 0 from an OOM reply until the next health check, and
// otherwise storelog.Unlimited.
func (s *Store) FreeBytes() int64 { return s.health.freeBytes.Load() }

// IsThrottled implements storelog.Store. Redis does not limit its throughput.
func (s *Store) IsThrottled() bool { return false }

// CapacityBytes implements storelog.Store. If Redis denies INFO, it is storelog.Unlimited.
func (s *Store) CapacityBytes() int64 { return cmp.Or(s.health.maxMemory.Load(), storelog.Unlimited) }

// measureMemory updates the results of FreeBytes and CapacityBytes.
func (s *Store) measureMemory(ctx context.Context) {
	info, err := s.info(ctx, "memory") // without it there is no known limit
	number := func(field string) int64 {
		n, _ := strconv.ParseInt(info[field], 10, 64)
		return n
	}
	free := int64(storelog.Unlimited)
	if limit := number("maxmemory"); limit > 0 {
		free = max(0, limit-number("used_memory")+number("mem_not_counted_for_evict"))
	}
	s.health.freeBytes.Store(free)
	if err == nil { // one timeout must not lift the quotas
		s.health.maxMemory.Store(number("maxmemory"))
	}
}

// info returns the fields of INFO from the log's server.
func (s *Store) info(ctx context.Context, sections ...string) (fields map[string]string, err error) {
	server := goredis.Cmdable(s.client)
	if cluster, ok := s.client.(*goredis.ClusterClient); ok {
		if server, err = cluster.MasterForKey(ctx, s.recordNameSetKey()); err != nil {
			return nil, err
		}
	}
	text, err := server.Info(ctx, sections...).Result()
	return parseInfo(text), err
}

func (s *Store) watchHealth(ctx context.Context) {
	ticker := time.NewTicker(s.config.HealthInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		check, cancel := context.WithTimeout(ctx, s.config.DialTimeout+s.config.readTimeout())
		s.checkHealth(check)
		cancel()
	}
}

// checkHealth pings Redis and logs changes of its state.
func (s *Store) checkHealth(ctx context.Context) {
	h := &s.health
	err := s.ping(ctx)
	// Recheck a server with unsafe settings every time: it may be fixed and restarted between two checks.
	if err == nil && (h.unsafeReason.Load() != nil || time.Since(h.lastProbe) > probeInterval) {
		if err = s.probeServerCapabilities(ctx); err != nil && classifyError(err).Code == session.CodeOverloaded {
			s.config.Logger.Warn("Redis is not accepting new records", "err", err)
			err = nil // existing records are still readable
		}
		if err == nil {
			h.lastProbe = time.Now()
		}
	}
	before := h.state.Load()
	if err == nil {
		s.measureMemory(ctx)
		h.state.Store(nil)
		if before != nil {
			s.config.Logger.Info("Redis is available")
		}
		return
	}
	h.lastProbe = time.Time{}
	var e *session.Error
	if !errors.As(classifyError(err).NotAppliedError(), &e) {
		return
	}
	h.state.Store(e)
	if before == nil || before.Message != e.Message {
		s.config.Logger.Error("Redis is unavailable", "reason", e.Message, "err", err)
	}
}

// ping checks that the log's server responds and has enough replicas.
func (s *Store) ping(ctx context.Context) error {
	return s.runPipeline(ctx, func(pipe goredis.Pipeliner) { s.queueTimeCommand(ctx, pipe) })
}

// probeServerCapabilities checks that a server supports the store's scripts, writes and permissions, and that it does
// not evict keys.
func (s *Store) probeServerCapabilities(ctx context.Context) error {
	err := s.runPipeline(ctx, func(pipe goredis.Pipeliner) {
		pipe.Eval(ctx, probeScript, []string{s.recordNameSetKey() + "try"})
	})
	if err != nil {
		return fmt.Errorf("try to write and delete: %w", err)
	}
	var reason *session.Error
	var rejected goredis.Error
	switch info, err := s.info(ctx); {
	case errors.As(err, &rejected):
		s.warnOnce(
			"Redis denies INFO to this node: check manually that maxmemory-policy is noeviction and appendonly yes",
		)
	case err != nil:
		return err
	default:
		reason = s.checkServerSettings(info)
	}
	before := s.health.unsafeReason.Load()
	s.health.unsafeReason.Store(reason)
	if reason != nil && before == nil {
		s.config.Logger.Error("Redis must not be used", "reason", reason.Message)
	}
	return nil
}

// checkServerSettings returns an error if the server is unsafe to use.
func (s *Store) checkServerSettings(info map[string]string) *session.Error {
	if info["aof_enabled"] == "0" {
		s.warnOnce("Redis has appendonly off: a restart loses the accounts and sessions written since its last snapshot, " +
			"or all of them")
	}
	if policy := info["maxmemory_policy"]; policy != "" && policy != "noeviction" {
		return &session.Error{
			Code: session.CodeUnavailable,
			Message: "Redis evicts records when its memory is full (maxmemory-policy " + policy +
				"): set it to noeviction", RetryAfter: retryAfter,
		}
	}
	return nil
}

func (s *Store) warnOnce(text string) {
	if s.health.warned == nil {
		s.health.warned = map[string]bool{}
	}
	if !s.health.warned[text] {
		s.health.warned[text] = true
		s.config.Logger.Warn(text)
	}
}

// parseInfo parses the reply to INFO.
func parseInfo(text string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(text) {
		if key, value, found := strings.Cut(strings.TrimSpace(line), ":"); found {
			all[key] = value
		}
	}
	return all
}
