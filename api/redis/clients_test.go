package redis_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/contract"
)

func (h *fixture) goRedis(protocol int) *goredis.Client {
	c := goredis.NewClient(&goredis.Options{
		Addr: h.address, Username: "shop", Password: h.secret.Reveal(), Protocol: protocol, ClientName: "test", DB: 2,
	})
	h.t.Cleanup(func() { c.Close() })
	return c
}

func must[T any](t *testing.T) func(T, error) T {
	return func(value T, err error) T {
		t.Helper()
		if err != nil {
			t.Error(err)
		}
		return value
	}
}

func TestGoRedis_Works(t *testing.T) {
	t.Parallel()
	for _, protocol := range []int{2, 3} {
		ctx, c := t.Context(), start(t).goRedis(protocol)
		must[string](t)(c.Ping(ctx).Result())
		must[string](t)(c.Set(ctx, "scs:session:a", "\x00\xff\r\n", 1799999*time.Millisecond).Result())
		if got := must[string](t)(c.Get(ctx, "scs:session:a").Result()); got != "\x00\xff\r\n" {
			t.Errorf("got %q", got)
		}
		if _, err := c.Get(ctx, "none").Result(); !errors.Is(err, goredis.Nil) {
			t.Errorf("got %v, want nil", err)
		}
		must[int64](t)(c.HSet(ctx, "h", "a", 1, "b", "x").Result())
		if got := must[map[string]string](t)(c.HGetAll(ctx, "h").Result()); len(got) != 2 || got["b"] != "x" {
			t.Errorf("got %v", got)
		}
		if got := must[time.Duration](t)(c.TTL(ctx, "scs:session:a").Result()); got != 30*time.Minute {
			t.Errorf("got %v", got)
		}
		must[bool](t)(c.SetIFEQ(ctx, "scs:session:a", "new", "\x00\xff\r\n", time.Hour).Val() == "OK", nil)
		if got, err := c.Command(ctx).Result(); err != nil || !got["get"].ReadOnly || got["mset"].StepCount != 2 {
			t.Errorf("COMMAND: got %v, %v", got, err)
		}
		if got, err := c.ClientInfo(ctx).Result(); err != nil || got.Name != "test" || got.DB != 2 {
			t.Errorf("CLIENT INFO: got %v, %v", got, err)
		}
		commands, err := c.TxPipelined(ctx, func(p goredis.Pipeliner) error {
			p.HIncrBy(ctx, "h", "a", 4)
			p.Expire(ctx, "h", time.Minute)
			return nil
		})
		if err != nil || len(commands) != 2 || commands[0].(*goredis.IntCmd).Val() != 5 {
			t.Errorf("transaction: got %v, %v", commands, err)
		}
		err = c.Watch(ctx, func(tx *goredis.Tx) error {
			c.Set(ctx, "scs:session:a", "other", 0)
			_, err := tx.TxPipelined(ctx, func(p goredis.Pipeliner) error {
				return p.Set(ctx, "scs:session:a", "mine", 0).Err()
			})
			return err
		}, "scs:session:a")
		if !errors.Is(err, goredis.TxFailedErr) {
			t.Errorf("WATCH: got %v", err)
		}
	}
}

func TestScan_ReturnsNamesOfSessionKeys(t *testing.T) {
	t.Parallel()
	h := start(t)
	ctx, c := t.Context(), h.goRedis(3)
	for i := range 25 {
		must[string](t)(c.Set(ctx, "sess:secret"+string(rune('a'+i)), i, time.Hour).Result())
	}
	must[string](t)(c.Set(ctx, "other:x", "x", time.Hour).Result())
	listed := slices.Collect(c.Scan(ctx, 0, "sess:*", 10).Iterator().Vals(ctx))
	if len(listed) != 25 || listed[0] != "sess:secreta" {
		t.Fatalf("got %d names: %.200q", len(listed), listed)
	}
	if got := must[[]string](t)(c.Keys(ctx, "sess:*").Result()); len(got) != 25 {
		t.Errorf("KEYS: got %d names", len(got))
	}
	if got := must[int64](t)(c.DBSize(ctx).Result()); got != 26 {
		t.Errorf("DBSIZE: got %d", got)
	}
	if got := must[string](t)(c.Get(ctx, listed[3]).Result()); got != "3" {
		t.Errorf("GET: got %s", got)
	}
	got := must[[]any](t)(c.MGet(ctx, listed[1], "other:x", listed[2]).Result())
	if !slices.Equal(got, []any{"1", "x", "2"}) {
		t.Errorf("MGET: got %v", got)
	}
	must[bool](t)(c.Expire(ctx, listed[1], time.Minute).Result())
	if got := must[time.Duration](t)(c.TTL(ctx, "sess:secretb").Result()); got != time.Minute {
		t.Errorf("TTL: got %v", got)
	}
	if got := must[int64](t)(c.Del(ctx, listed[:20]...).Result()); got != 20 {
		t.Errorf("DEL: got %d", got)
	}
	if got := must[int64](t)(c.Exists(ctx, "sess:secreta", listed[0], "sess:secretz"[:11]+"y").Result()); got != 1 {
		t.Errorf("EXISTS: got %d", got)
	}
	for _, s := range h.sessionsOf("") {
		if n := c.Exists(ctx, "sess:"+s.ID.String(), s.ID.String()).Val(); n != 0 {
			t.Error("a session's public id works as a name")
		}
	}
	must[string](t)(c.FlushDB(ctx).Result())
	if got := must[int64](t)(c.DBSize(ctx).Result()); got != 0 {
		t.Errorf("after FLUSHDB: %d sessions", got)
	}
}

func TestRedigo_Works(t *testing.T) {
	t.Parallel()
	h := start(t)
	c, err := redis.Dial("tcp", h.address, redis.DialUsername("shop"), redis.DialPassword(h.secret.Reveal()),
		redis.DialDatabase(1), redis.DialClientName("test"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Send("MULTI")
	c.Send("SET", "scs:session:a", []byte{0, 1})
	c.Send("PEXPIREAT", "scs:session:a", h.node.Now().Add(time.Hour).UnixMilli())
	if got, err := redis.Values(c.Do("EXEC")); err != nil || len(got) != 2 || got[0] != "OK" || got[1] != int64(1) {
		t.Errorf("got %v, %v", got, err)
	}
	if got, err := redis.Bytes(c.Do("GET", "scs:session:a")); err != nil || string(got) != "\x00\x01" {
		t.Errorf("got %q, %v", got, err)
	}
	names, err := redis.Strings(c.Do("KEYS", "scs:session:*"))
	if err != nil || len(names) != 1 {
		t.Fatalf("got %q, %v", names, err)
	}
	if got, err := redis.Bytes(c.Do("GET", names[0])); err != nil || string(got) != "\x00\x01" {
		t.Errorf("by its listed name: got %q, %v", got, err)
	}
}

// go-redis retries commands that got LOADING.
func TestGoRedis_RetriesSafely(t *testing.T) {
	t.Parallel()
	h := start(t)
	ctx, c := t.Context(), h.goRedis(3)
	must[string](t)(c.Set(ctx, "k", "v", 0).Result())
	h.fail(contract.ErrNoQuorum())
	h.execs.Store(0)
	if err := c.Get(ctx, "k").Err(); err == nil || !strings.HasPrefix(err.Error(), "LOADING ") {
		t.Errorf("got %v", err)
	}
	if n := h.execs.Swap(0); n < 2 {
		t.Errorf("%d attempts, want several", n)
	}
	h.fail(contract.ErrOutcomeUnknown())
	if err := c.Incr(ctx, "n").Err(); err == nil || h.execs.Load() != 1 {
		t.Errorf("unknown outcome: got %v after %d attempts, want one", err, h.execs.Load())
	}
}

func TestGoRedis_LoadsScriptsOnDemand(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), start(t).goRedis(3)
	release := goredis.NewScript(`return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0`)
	for range 2 {
		if !c.SetNX(ctx, "lock", "mine", time.Minute).Val() || c.SetNX(ctx, "lock", "other", time.Minute).Val() {
			t.Error("the lock is not exclusive")
		}
		for want, token := range []string{"other", "mine"} {
			if got, err := release.Run(ctx, c, []string{"lock"}, token).Int(); got != want || err != nil {
				t.Errorf("release by %s: got %d, %v", token, got, err)
			}
		}
	}
}
