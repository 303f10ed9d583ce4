package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// redis starts the installed Redis: a master and two replicas, which all sync every write.
func (t *testbed) redis(ctx context.Context, p *target) error {
	p.description = "create: SET EX + WAIT 1 · check: GETEX · local: GET · logout: DEL + WAIT 1"
	addresses, err := t.addresses(3)
	if err != nil {
		return err
	}
	master, err := t.relayed(ctx, addresses[0])
	if err != nil {
		return err
	}
	host, masterPort, _ := net.SplitHostPort(master)
	for i, address := range addresses {
		args := []string{"--appendonly", "yes", "--appendfsync", "always"}
		if i > 0 {
			args = append(args, "--replicaof", host, masterPort)
		}
		if err := t.startRedis(ctx, p, address, args...); err != nil {
			return err
		}
	}
	p.stores = []load.Store{redisStore{
		redis.NewClient(&redis.Options{Addr: addresses[0], PoolSize: 256, TLSConfig: t.tls}),
	}}
	if p.name == "redis" { // not as Hydrastore's backend
		p.replicas = len(addresses) - 1
		p.urls = []string{"redis://" + addresses[0], "redis://" + master, "redis://" + master} // one for each zone
	}
	return nil
}

// startRedis adds a Redis server to the target.
func (t *testbed) startRedis(ctx context.Context, p *target, address string, settings ...string) error {
	host, port, _ := net.SplitHostPort(address)
	args := []string{"--bind", host, "--port", port}
	if t.tls != nil {
		args = []string{
			"--bind", host, "--port", "0", "--tls-port", port, "--tls-replication", "yes", "--tls-auth-clients", "no",
			"--tls-cert-file", t.cert.Cert, "--tls-key-file", t.cert.Key, "--tls-ca-cert-file", t.cert.CA,
		}
	}
	args = append(append(args, settings...), "--save", "")
	dir := filepath.Join(t.dir, p.name, fmt.Sprint("redis", len(p.servers)+1))
	s, err := startServer(ctx, dir, nil, cmp.Or(t.redisServer, "redis-server"), args...)
	if err != nil {
		return fmt.Errorf("%w (scripts/ci-deps installs redis-server)", err)
	}
	p.servers = append(p.servers, s)
	return nil
}

// redisSingle starts a Redis without replicas that keeps everything in memory.
func (t *testbed) redisSingle(ctx context.Context, p *target) error {
	p.description = "get, get16: GET"
	return t.startSingleRedis(ctx, p, "--appendonly", "no")
}

// redisLimited starts a Redis without replicas that fits into capacityMemory, and that a restart loses nothing of.
func (t *testbed) redisLimited(ctx context.Context, p *target) error {
	// With the default appendfsync, Redis can postpone a write beyond its reply, and lose it when it is killed.
	return t.startSingleRedis(ctx, p,
		"--appendonly", "yes", "--appendfsync", "always", "--maxmemory", fmt.Sprint(capacityMemory/4*3))
}

func (t *testbed) startSingleRedis(ctx context.Context, p *target, settings ...string) error {
	addresses, err := t.addresses(1)
	if err != nil {
		return err
	}
	if err := t.startRedis(ctx, p, addresses[0], settings...); err != nil {
		return err
	}
	p.urls = []string{"redis://" + addresses[0]}
	c := redis.NewClient(&redis.Options{Addr: addresses[0], TLSConfig: t.tls})
	defer c.Close()
	return await(ctx, p.servers, func(ctx context.Context) error { return c.Ping(ctx).Err() })
}

// redisStore keeps a session as a string with a TTL.
type redisStore struct{ *redis.Client }

func (s redisStore) Create(ctx context.Context, user, _ string) (session.Key, error) {
	key, err := session.NewKey(rand.Reader)
	if err != nil {
		return key, err
	}
	return key, s.replicated(ctx,
		func(pipe redis.Pipeliner) { pipe.Set(ctx, key.Reveal(), user+sessionValue, idleTimeout) })
}

func (s redisStore) Check(ctx context.Context, key session.Key, consistency contract.Consistency) error {
	if consistency == contract.Local {
		return s.Get(ctx, key.Reveal()).Err()
	}
	return s.GetEx(ctx, key.Reveal(), idleTimeout).Err()
}

func (s redisStore) Logout(ctx context.Context, key session.Key) error {
	return s.replicated(ctx, func(pipe redis.Pipeliner) { pipe.Del(ctx, key.Reveal()) })
}

// replicated performs a write and waits on the same connection until one replica, and so a majority, has it.
func (s redisStore) replicated(ctx context.Context, write func(redis.Pipeliner)) error {
	var wait *redis.Cmd
	_, err := s.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		write(pipe)
		wait = pipe.Do(ctx, "WAIT", 1, (5 * time.Second).Milliseconds())
		return nil
	})
	if err != nil {
		return err
	}
	if replicas, err := wait.Int(); err != nil || replicas < 1 {
		return errors.Join(errors.New("no replica has the write"), err)
	}
	return nil
}
