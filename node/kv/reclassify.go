package kv

import (
	"context"
	"errors"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/session"
)

// reclassifyBackoff is the delay before a failed pass that re-applies an application's profile to its stored keys is
// retried, for example after the memory quota was full.
const reclassifyBackoff = 10 * time.Second

// maxDecodeAttempts bounds the attempts to decode one key in a pass.
const maxDecodeAttempts = 5

// startKeyReclassification runs reclassify in the background, unless it is already running. It returns a channel that
// is closed when the run ends, or nil if the last run ended less than reclassifyBackoff ago or s is closed.
func (s *Service) startKeyReclassification(c *sessionKeyClassifier) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil || s.config.Monotonic() < c.retryAt {
		return c.running
	}
	done := make(chan struct{})
	started := s.background.start(func(ctx context.Context) {
		err := s.reclassifyStoredKeys(ctx, c)
		// The log closes before s does, and reports its other outages itself.
		isInterrupted := ctx.Err() != nil || session.CodeOf(err) == session.CodeUnavailable
		if err != nil && !isInterrupted && !errors.Is(err, fsm.ErrOldGeneration) {
			s.config.Logger.Warn("reclassifying keys failed and will be retried", "application", c.settings.Name, "error", err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		close(done)
		c.running, c.retryAt = nil, s.config.Monotonic()+reclassifyBackoff
	})
	if started {
		c.running = done
	}
	return c.running
}

// AwaitReclassification waits briefly for the application's stored keys to be reclassified, so that for a small
// application a settings change is complete when its request returns.
func (s *Service) AwaitReclassification(ctx context.Context, application string) {
	ctx, cancel := context.WithTimeout(ctx, s.config.RequestTimeout/2)
	defer cancel()
	for ctx.Err() == nil {
		settings := s.fsm.AppSettings(application)
		if settings == nil || !settings.Reclassifying {
			return
		}
		c, err := s.classifierOf(settings)
		if err != nil {
			return
		}
		if done := s.startKeyReclassification(c); done != nil {
			select {
			case <-done:
			case <-ctx.Done():
			}
		} else if s.fsm.AppSettings(application) == settings {
			return
		}
	}
}

// reclassifyStoredKeys updates which stored keys are sessions, and who owns them, according to the application's
// framework profile. If there is no profile, it tries to detect one from the keys. Several nodes may run it at once.
func (s *Service) reclassifyStoredKeys(ctx context.Context, c *sessionKeyClassifier) (err error) {
	var batch []*fsmpb.Transaction
	var detected string
	var incomplete error
	flush := func() {
		err = s.submitReclassificationBatch(ctx, c.settings.Name, batch, &incomplete)
		batch = nil
	}
	s.fsm.WalkKeys(c.settings.Name, func(k fsm.KeyInfo) bool {
		var op *fsmpb.Operation
		detected, op, err = s.inspectStoredKey(ctx, c, k)
		if op != nil {
			tx := &fsmpb.Transaction{Operations: []*fsmpb.Operation{op}, Generation: c.settings.Generation}
			tx.Seed, err = s.newRandomSeed()
			if batch = append(batch, tx); len(batch) == maxBatchTransactions && err == nil {
				flush()
			}
		}
		return err == nil && detected == ""
	})
	if err == nil && detected == "" {
		flush()
		err = errors.Join(err, incomplete)
	}
	if err != nil {
		return err
	}
	return s.submitFrameworkClassification(ctx, c.settings, detected)
}

// inspectStoredKey returns the name of the profile that a key reveals, or else operationToReclassifyKey.
func (s *Service) inspectStoredKey(
	ctx context.Context, c *sessionKeyClassifier, k fsm.KeyInfo,
) (detected string, op *fsmpb.Operation, err error) {
	if err := ctx.Err(); err != nil {
		return "", nil, err
	}
	if c.MayDetectProfile(k.Name) {
		var p *profile.Profile
		detect := func(content profile.RedisKeyContent) { p = c.DetectProfile(k.Name, content) }
		if err := s.decodeStoredValue(ctx, c.settings.Name, k.Value, detect); err != nil {
			return "", nil, err
		}
		if p != nil {
			return p.Name, nil, nil
		}
	}
	if !c.mayReclassify(k) {
		return "", nil, nil
	}
	reclassify := func(content profile.RedisKeyContent) { op = c.operationToReclassifyKey(k, content) }
	if err := s.decodeStoredValue(ctx, c.settings.Name, k.Value, reclassify); err != nil {
		return "", nil, err
	}
	return "", op, nil
}

// decodeStoredValue is valueDecoder.decode without a request. It retries while the application's slots are overloaded,
// or a busy application would restart every pass. A value that is too complex counts as unreadable.
func (s *Service) decodeStoredValue(
	ctx context.Context, application string, v keyspace.Value, read func(profile.RedisKeyContent),
) error {
	for attempt := 1; ; attempt++ {
		attemptCtx, cancel := s.core.WithTimeout(ctx)
		decoder := s.newValueDecoder(attemptCtx, application)
		err := decoder.decode(profile.ContentFromValue(v), read)
		cancel()
		switch {
		case err == nil || errors.Is(err, errValueTooComplex):
			return nil
		case session.CodeOf(err) == session.CodeInternal: // or every pass would end at this key
			s.config.Logger.Error("a key cannot be reclassified", "application", application, "error", errors.Unwrap(err))
			return nil
		case attempt == maxDecodeAttempts || ctx.Err() != nil:
			return err
		}
		awaitRetry(ctx)
	}
}

// mayReclassify reports whether the value of a key decides its session status or its owner.
func (c *sessionKeyClassifier) mayReclassify(k fsm.KeyInfo) bool {
	if k.IsSession { // it keeps its owner until the application has a profile again
		return c.Profile() != nil || c.settings.UserField == session.NoUserField
	}
	_, matches := c.MatchSessionKey(k.Name)
	return matches && k.Value.Size() <= 2*contract.MaxApplicationValueBytes
}

// operationToReclassifyKey returns the operation that updates a key's session status and owner for the current profile,
// or nil if nothing changes. A session never becomes a plain key, so that it can still be revoked.
func (c *sessionKeyClassifier) operationToReclassifyKey(
	k fsm.KeyInfo, content profile.RedisKeyContent,
) *fsmpb.Operation {
	hint := c.ownerHint(c.ExtractOwner(content))
	if k.IsSession && hasOwner(k, hint) {
		return nil
	}
	return k.ConvertToSessionOperation(hint)
}

// hasOwner reports whether a session key already has what a hint says of its value.
func hasOwner(k fsm.KeyInfo, hint *fsmpb.OwnerHint) bool {
	return hint.Unreadable == k.Unreadable && (hint.Unreadable || hint.Owner == k.Owner)
}

// submitReclassificationBatch submits a batch of reclassification operations. It sets *incomplete if a key could not be
// updated and needs another pass.
func (s *Service) submitReclassificationBatch(
	ctx context.Context, application string, batch []*fsmpb.Transaction, incomplete *error,
) error {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	for ticket := uint64(0); len(batch) > 0; {
		command := &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: &fsmpb.Transact{
			Caller: &fsmpb.Caller{System: true}, Application: application, Transactions: batch, Ticket: ticket,
		}}}
		result, _, err := s.core.Submit(batching.WithWork(ctx, fsm.MaxPipelineWork.Duration()), command)
		if err != nil {
			return err
		}
		for _, out := range result.GetTransact().GetOutcomes() {
			switch rejection := keyspace.Error(out.Error); {
			case rejection == fsm.ErrOldGeneration:
				return rejection
			case rejection == fsm.ErrOutOfMemory || rejection == fsm.ErrPlainKeysOutOfMemory || rejection == fsm.ErrReclaiming:
				*incomplete = rejection
			case rejection == "" && out.Replies[0].Int == 0:
				*incomplete = errors.New("a key was modified meanwhile")
			}
			batch = batch[1:]
		}
		ticket = result.GetTransact().GetTicket()
	}
	return nil
}
