package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

// sessionValue is what etcd and Redis store per session, about the size of a Hydrastore response.
var sessionValue = strings.Repeat("x", 300)

// idleTimeout is Hydrastore's default idle timeout.
const idleTimeout = 30 * time.Minute

// etcd starts three members, which sync every entry by default.
func (t *testbed) etcd(ctx context.Context, p *target) error {
	p.description = "create: lease + put · check: get + keep-alive · local: serializable get · logout: revoke the lease"
	program, err := t.build(ctx, ".", "go.etcd.io/etcd/server/v3", p.name)
	if err != nil {
		return err
	}
	all, err := t.addresses(6)
	if err != nil {
		return err
	}
	for i := range all {
		all[i] = "http://" + all[i]
	}
	clients, peers := all[:3], all[3:]
	members := fmt.Sprintf("m1=%s,m2=%s,m3=%s", peers[0], peers[1], peers[2])
	for i := range 3 {
		dir := filepath.Join(t.dir, p.name, fmt.Sprint(i+1))
		s, err := startServer(ctx, dir, nil, program,
			fmt.Sprintf("--name=m%d", i+1), "--data-dir="+dir+"/data", "--log-level=warn",
			"--listen-client-urls="+clients[i], "--advertise-client-urls="+clients[i],
			"--listen-peer-urls="+peers[i], "--initial-advertise-peer-urls="+peers[i], "--initial-cluster="+members)
		if err != nil {
			return err
		}
		p.servers = append(p.servers, s)
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: clients, Logger: zap.NewNop()})
	p.stores = []load.Store{etcdStore{c}}
	return err
}

// etcdStore stores a session as a key with its own lease.
type etcdStore struct{ *clientv3.Client }

func (s etcdStore) Create(ctx context.Context, user, _ string) (session.Key, error) {
	key, err := session.NewKey(rand.Reader)
	if err != nil {
		return key, err
	}
	lease, err := s.Grant(ctx, int64(idleTimeout.Seconds()))
	if err != nil {
		return key, err
	}
	_, err = s.Put(ctx, key.Reveal(), user+sessionValue, clientv3.WithLease(lease.ID))
	return key, err
}

func (s etcdStore) Check(ctx context.Context, key session.Key, consistency contract.Consistency) error {
	if consistency == contract.Local {
		_, err := s.lease(ctx, key, clientv3.WithSerializable())
		return err
	}
	lease, err := s.lease(ctx, key)
	if err != nil {
		return err
	}
	_, err = s.KeepAliveOnce(ctx, lease)
	return err
}

func (s etcdStore) Logout(ctx context.Context, key session.Key) error {
	lease, err := s.lease(ctx, key)
	if err != nil {
		return err
	}
	_, err = s.Revoke(ctx, lease)
	return err
}

// lease reads the session and returns its lease.
func (s etcdStore) lease(ctx context.Context, key session.Key, options ...clientv3.OpOption) (clientv3.LeaseID, error) {
	found, err := s.Get(ctx, key.Reveal(), options...)
	if err != nil {
		return 0, err
	}
	if len(found.Kvs) == 0 {
		return 0, errors.New("session not found in etcd")
	}
	return clientv3.LeaseID(found.Kvs[0].Lease), nil
}
