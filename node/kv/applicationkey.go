package kv

import (
	"context"
	"io"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// applicationKey is an authenticated key of an application. It is immutable.
type applicationKey struct {
	service *Service
	name    string // of the application
	salt    [32]byte
	call    session.Call
	hash    session.KeyHash
	address []byte // of the client, as the log encodes it
}

// Application implements session.Keyspace.
func (k *applicationKey) Application() session.Application {
	a, _ := k.service.fsm.Application(k.name)
	a.Name = k.name
	return a
}

// Authorized implements session.Keyspace.
func (k *applicationKey) Authorized() bool { return k.service.fsm.ApplicationOf(k.hash) != nil }

// Listen implements session.Keyspace.
func (k *applicationKey) Listen(f func(session.KeyspaceEvent)) (stop func()) {
	return k.service.fsm.Listen(k.name, fsm.Listener{Receive: f, KeyName: k.keyName})
}

func (k *applicationKey) access(nowMS int64) fsm.Access {
	return fsm.Access{Key: k.hash, NowMS: nowMS, MaxValueBytes: uint32(k.service.config.ApplicationValueBytes)}
}

// command completes a Transact. The key was valid at AUTH, so a connection that outlives its rotation is no key reuse.
func (k *applicationKey) command(t *fsmpb.Transact) *fsmpb.Command {
	t.Caller = &fsmpb.Caller{KeyHash: k.hash[:], Address: k.address, Validated: true}
	t.MaxValueBytes = uint32(k.service.config.ApplicationValueBytes)
	return &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: t}}
}

func (s *Service) newSeed() ([]byte, error) {
	seed := make([]byte, session.IDBytes)
	if _, err := io.ReadFull(s.config.Random, seed); err != nil {
		return nil, session.ErrInternal("generate a seed", err)
	}
	return seed, nil
}

// confirm waits for a read index and returns the log's time. Now and then it records the use of the key.
func (k *applicationKey) confirm(ctx context.Context) (nowMS int64, err error) {
	s := k.service
	point, err := s.core.Read(ctx, session.Call{})
	if err != nil {
		return 0, session.AsError("read", err)
	}
	if !s.applicationKeys.due(k.hash, point.TimeMS) {
		return point.TimeMS, nil
	}
	record, ok := s.fsm.SessionByKey(k.hash)
	if !ok {
		return 0, session.ErrUnauthenticated()
	}
	if record.Permanent {
		s.applicationKeys.rest(k.hash, point.TimeMS)
	}
	return point.TimeMS, s.config.TouchKey(ctx, k.call, point, record)
}

// keyUses knows when the uses of applications' keys were looked at. The zero value is ready.
type keyUses struct {
	mu     sync.RWMutex
	lookMS map[session.KeyHash]int64 // when to look again
}

// mostKeyUses bounds keyUses: with more keys it begins anew.
const mostKeyUses = 1 << 10

func (k *keyUses) due(key session.KeyHash, nowMS int64) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return nowMS >= k.lookMS[key]
}

func (k *keyUses) rest(key session.KeyHash, nowMS int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.lookMS == nil || len(k.lookMS) >= mostKeyUses {
		k.lookMS = map[session.KeyHash]int64{}
	}
	k.lookMS[key] = nowMS + core.LastSeenWindow.Milliseconds()/2
}
