package kv

import (
	"context"
	"io"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// authenticatedApp is an authenticated key of an application. It is immutable.
type authenticatedApp struct {
	service *Service
	name    string // of the application
	call    contract.Call
	hash    session.KeyHash
	address []byte // the client's IP address, encoded as in log commands
}

// Application implements contract.Keyspace.
func (k *authenticatedApp) Application() session.Application {
	a, _ := k.service.fsm.Application(k.name)
	a.Name = k.name
	return a
}

// Authorized implements contract.Keyspace.
func (k *authenticatedApp) Authorized() bool { return k.service.fsm.AppSettingsByKey(k.hash) != nil }

// Restoring implements contract.Keyspace.
func (k *authenticatedApp) Restoring() bool {
	return k.service.fsm.Summary().Migration.Phase == fsm.PhaseRestoring
}

// Listen implements contract.Keyspace.
func (k *authenticatedApp) Listen(f func(contract.KeyspaceEvent)) (stop func()) {
	return k.service.fsm.AddKeyspaceListener(k.name, fsm.KeyspaceListener{Receive: f})
}

func (k *authenticatedApp) fsmKeyspaceAccess(nowMS int64) fsm.LocalRunOptions {
	return fsm.LocalRunOptions{Key: k.hash, NowMS: nowMS, MaxValueBytes: uint32(k.service.config.ApplicationValueBytes)}
}

// transactCommand wraps t in a log command and sets the caller and the value size limit. It marks the application key
// as validated (at AUTH), so that a connection that outlives a key rotation is not treated as reuse of a stolen key.
func (k *authenticatedApp) transactCommand(t *fsmpb.Transact) *fsmpb.Command {
	t.Caller = &fsmpb.Caller{KeyHash: k.hash[:], Address: k.address, Validated: true}
	t.MaxValueBytes = uint32(k.service.config.ApplicationValueBytes)
	return &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: t}}
}

func (s *Service) newRandomSeed() ([]byte, error) {
	seed := make([]byte, session.IDBytes)
	if _, err := io.ReadFull(s.config.Random, seed); err != nil {
		return nil, contract.ErrInternal("generate a seed", err)
	}
	return seed, nil
}

// awaitLinearizableRead waits for a read index and returns the log's time. It periodically touches the key.
func (k *authenticatedApp) awaitLinearizableRead(ctx context.Context) (nowMS int64, err error) {
	s := k.service
	point, err := s.core.AwaitReadConsistency(ctx, contract.Call{})
	if err != nil {
		return 0, contract.AsError("read", err)
	}
	if !s.applicationKeys.isDue(k.hash, point.TimeMS) {
		return point.TimeMS, nil
	}
	record, ok := s.fsm.SessionByKey(k.hash)
	if !ok {
		return 0, session.ErrUnauthenticated()
	}
	if record.Permanent {
		s.applicationKeys.postpone(k.hash, point.TimeMS)
	}
	return point.TimeMS, s.config.TouchKey(ctx, k.call, point, record)
}

// appKeyTouchSchedule records when to check next whether an application key needs a touch. The zero value is ready.
type appKeyTouchSchedule struct {
	mu          sync.RWMutex
	nextCheckMS map[session.KeyHash]int64 // Unix milliseconds
}

// maxScheduledKeys bounds appKeyTouchSchedule, which is cleared when full.
const maxScheduledKeys = 1 << 10

func (k *appKeyTouchSchedule) isDue(key session.KeyHash, nowMS int64) bool {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return nowMS >= k.nextCheckMS[key]
}

func (k *appKeyTouchSchedule) postpone(key session.KeyHash, nowMS int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.nextCheckMS == nil || len(k.nextCheckMS) >= maxScheduledKeys {
		k.nextCheckMS = map[session.KeyHash]int64{}
	}
	k.nextCheckMS[key] = nowMS + core.LastSeenWindow.Milliseconds()/2
}
