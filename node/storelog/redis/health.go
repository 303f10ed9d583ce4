package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/session"
)

// lookAgain is how often settings of a server that serves are looked at again.
const lookAgain = time.Minute

// health is what is known of Redis. Written by one goroutine, read by all.
type health struct {
	state  atomic.Pointer[session.Error] // nil = it serves
	reason atomic.Pointer[session.Error] // not nil = it must not be used though it serves
	looked time.Time                     // when its settings were seen last; zero = it has not served since
	warned map[string]bool
}

func (h *health) unfit() error {
	if e := h.reason.Load(); e != nil {
		return e
	}
	return nil
}

// Ready implements storelog.Store.
func (s *Store) Ready() error {
	if err := s.health.unfit(); err != nil {
		return err
	}
	if e := s.health.state.Load(); e != nil {
		return e
	}
	return nil
}

func (s *Store) watchHealth(ctx context.Context) {
	every := time.NewTicker(s.config.HealthInterval)
	defer every.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-every.C:
		}
		check, cancel := context.WithTimeout(ctx, s.config.DialTimeout+s.config.answerTimeout())
		s.checkHealth(check)
		cancel()
	}
}

// checkHealth asks Redis something, and logs when the answer changes.
func (s *Store) checkHealth(ctx context.Context) {
	h := &s.health
	err := s.ping(ctx)
	// A server that must not be used is looked at each time: it may be mended and restarted between two checks.
	if err == nil && (h.reason.Load() != nil || time.Since(h.looked) > lookAgain) {
		if err = s.look(ctx); err != nil && judge(err).Code == session.CodeOverloaded {
			s.config.Logger.Warn("Redis takes no new records at the moment", "err", err)
			err = nil // it goes on knowing those that it has
		}
		if err == nil {
			h.looked = time.Now()
		}
	}
	before := h.state.Load()
	if err == nil {
		if h.state.Store(nil); before != nil {
			s.config.Logger.Info("Redis serves")
		}
		return
	}
	h.looked = time.Time{}
	var e *session.Error
	if !errors.As(judge(err).Refusal(), &e) {
		return
	}
	if h.state.Store(e); before == nil || before.Message != e.Message {
		s.config.Logger.Error("Redis does not serve", "reason", e.Message, "err", err)
	}
}

// ping finds out whether the log's server answers, and has the replicas that it needs.
func (s *Store) ping(ctx context.Context) error {
	return s.ask(ctx, func(pipe goredis.Pipeliner) { s.askClock(ctx, pipe) })
}

// look finds out whether a server that has just come does what the store needs: scripts, writes, permissions; and
// whether it would throw records away.
func (s *Store) look(ctx context.Context) error {
	err := s.ask(ctx, func(pipe goredis.Pipeliner) {
		pipe.Eval(ctx, tryScript, []string{s.index() + "try"})
	})
	if err != nil {
		return fmt.Errorf("try to write and delete: %w", err)
	}
	server := goredis.Cmdable(s.client)
	if cluster, ok := s.client.(*goredis.ClusterClient); ok {
		if server, err = cluster.MasterForKey(ctx, s.index()); err != nil {
			return err
		}
	}
	var reason *session.Error
	var refused goredis.Error
	switch text, err := server.Info(ctx).Result(); {
	case errors.As(err, &refused):
		s.warnOnce(
			"Redis does not let this node see its settings (INFO): look by hand that maxmemory-policy is noeviction and " +
				"appendonly yes",
		)
	case err != nil:
		return err
	default:
		reason = s.judgeSettings(information(text))
	}
	before := s.health.reason.Load()
	if s.health.reason.Store(reason); reason != nil && before == nil {
		s.config.Logger.Error("Redis must not be used", "reason", reason.Message)
	}
	return nil
}

// judgeSettings says why a server must not be used, nil when it may.
func (s *Store) judgeSettings(info map[string]string) *session.Error {
	if info["aof_enabled"] == "0" {
		s.warnOnce("Redis has appendonly off: when it ends, it forgets accounts and sessions since its last snapshot, or all")
	}
	if policy := info["maxmemory_policy"]; policy != "" && policy != "noeviction" {
		return &session.Error{
			Code: session.CodeUnavailable,
			Message: "Redis throws records away when its memory is full (maxmemory-policy " + policy +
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

// information parses the answer to INFO.
func information(text string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(text) {
		if key, value, found := strings.Cut(strings.TrimSpace(line), ":"); found {
			all[key] = value
		}
	}
	return all
}
