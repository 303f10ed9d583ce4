package admin

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// Readiness reports whether this node can serve requests.
type Readiness struct {
	core           *core.Core
	fsm            *fsm.Machine
	log            core.Log
	sealing        *sealing.Keyring
	requestTimeout time.Duration
	maxStale       time.Duration
	caughtUp       atomic.Bool // since the start, or since the data was last too old
}

// Ready returns nil if a linearizable request, or with forLocalReads a local read, would be served. It never blocks.
func (r *Readiness) Ready(forLocalReads bool) error {
	if err := r.core.CheckLogAvailable(); err != nil {
		return err
	}
	age, known := r.log.Staleness()
	if !known {
		why := "it has not caught up with the cluster yet"
		if reason := r.log.WaitReason(); reason != "" {
			why += ": " + reason
		}
		return contract.ErrStarting(why)
	}
	if err := r.core.CheckNotMigrating(); err != nil {
		// check this first: a migration pauses the creation of defaults and the passphrase check
		return err
	}
	if !r.fsm.Summary().Seeded {
		return contract.ErrStarting("the cluster's first values are not written yet")
	}
	if !r.sealing.Ready() {
		return contract.ErrStarting("its encryption.passphrase is being checked against the cluster's")
	}
	if forLocalReads {
		return checkAge(age, r.maxStale)
	}
	return r.checkCaughtUp(age)
}

// checkCaughtUp keeps a ready node ready for the request timeout, because requests wait out a shorter leader loss.
func (r *Readiness) checkCaughtUp(age time.Duration) error {
	limit := r.requestTimeout
	if !r.caughtUp.Load() {
		limit = min(limit, contract.CaughtUpAge)
	}
	err := checkAge(age, limit)
	r.caughtUp.Store(err == nil)
	return err
}

func checkAge(age, limit time.Duration) error {
	if age <= limit {
		return nil
	}
	return &session.Error{
		Code:       session.CodeNoQuorum,
		RetryAfter: contract.ElectionRetryAfter,
		Message: fmt.Sprintf("this node's data may be more than %v old: it has no contact with a leader that has a "+
			"quorum, or is stuck or far behind", limit),
	}
}

// AwaitState implements contract.StateWaiter.
func (r *Readiness) AwaitState(ctx context.Context) error { return r.core.AwaitState(ctx) }
