package sealing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// passphraseMismatchError is the reason why a node cannot serve with its passphrases.
type passphraseMismatchError struct{ message string }

func (m *passphraseMismatchError) Error() string { return m.message }

const (
	initRetryDelay = 100 * time.Millisecond
	// keyCheckInterval is how often a node checks for new encryption keys, and that the cluster still records which keys
	// this node has.
	keyCheckInterval = time.Second
)

// Run initializes the keyring and keeps it up to date until ctx is done. Each node announces in the log which keys it
// has. The cluster keeps a bounded number of these announcements and evicts the oldest, which may be a running node's,
// so Run announces again when needed.
func (kr *Keyring) Run(ctx context.Context) {
	kr.initializeWithRetry(ctx)
	if !kr.ready.Load() {
		return
	}
	for ticker := time.NewTicker(keyCheckInterval); ; {
		select {
		case <-ticker.C:
			kr.deriveNewKeys(ctx)
			kr.announceKeyIDsIfUnrecorded(ctx)
		case q := <-kr.probes:
			kr.respondToSealKeyQuery(ctx, q)
		case <-ctx.Done():
			ticker.Stop()
			return
		}
	}
}

// deriveNewKeys derives the encryption keys added to the cluster since the last check. If it cannot, it logs an error
// and the node keeps running; other nodes must serve the values encrypted with those keys.
func (kr *Keyring) deriveNewKeys(ctx context.Context) {
	now := kr.keySetFingerprint()
	if now == kr.checkedKeySet {
		return
	}
	err := kr.Initialize(ctx)
	if mismatch, ok := errors.AsType[*passphraseMismatchError](err); ok {
		kr.config.Logger.Error(
			"this node cannot open the sealed values of migrated sessions",
			slog.String("error", mismatch.message),
		)
		kr.checkedKeySet = now
	}
}

// keySetFingerprint changes when the cluster's keys change or a migration finishes.
func (kr *Keyring) keySetFingerprint() string {
	known, _ := kr.machine.SealKeys()
	ids := make([]uint32, len(known))
	for i, k := range known {
		ids[i] = k.ID
	}
	return fmt.Sprint(kr.machine.RestoreGeneration(), ids)
}

// announceKeyIDsIfUnrecorded announces this node's keys if the cluster has no record of them. The next tick retries a
// failure.
func (kr *Keyring) announceKeyIDsIfUnrecorded(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, kr.config.Timeout)
	defer cancel()
	_ = kr.announceKeyIDsToCluster(ctx)
}

// initializeWithRetry calls Initialize until the cluster's state can be read. A passphrase mismatch is fatal.
func (kr *Keyring) initializeWithRetry(ctx context.Context) {
	for {
		err := kr.Initialize(ctx)
		var mismatch *passphraseMismatchError
		switch {
		case err == nil:
			kr.ready.Store(true)
			return
		case ctx.Err() != nil:
			return
		case errors.As(err, &mismatch):
			kr.config.Fatal(mismatch)
			return
		}
		select {
		case <-time.After(initRetryDelay):
		case <-ctx.Done():
			return
		}
	}
}

// Initialize derives the cluster's keys, registers a key for the current passphrase if it is new, and announces this
// node's keys. Derivation has no time limit; each cluster request before and after it has Config.Timeout.
func (kr *Keyring) Initialize(ctx context.Context) error {
	if err := kr.awaitReadIndex(ctx); err != nil {
		return err
	}
	now := kr.keySetFingerprint()
	known, last := kr.machine.SealKeys()
	current, err := kr.deriveRegisteredKeys(ctx, known)
	if err != nil {
		return err
	}
	kr.checkedKeySet = now
	if kr.config.Sealing.Password != "" && !current && kr.machine.MigrationPhase() == fsm.PhaseOpen {
		if err := kr.registerCurrentPassphraseKey(ctx, last); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, kr.config.Timeout)
	defer cancel()
	return kr.announceKeyIDsToCluster(ctx)
}

// awaitReadIndex waits for a read index.
func (kr *Keyring) awaitReadIndex(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, kr.config.Timeout)
	defer cancel()
	_, _, err := kr.log.ConfirmRead(ctx)
	return err
}

// deriveRegisteredKeys derives the keys that match the node's passphrases and reports whether one belongs to the
// current passphrase. Keys that predate a migration into this cluster do not count: the newest key is used for sealing,
// and it must be the current passphrase's rather than one of the source cluster.
func (kr *Keyring) deriveRegisteredKeys(ctx context.Context, known []fsm.SealKey) (hasCurrentKey bool, err error) {
	passwords, before := kr.config.Sealing.Passwords(), kr.machine.MigrationStatus().SealOffset
	kr.pruneKeys(known)
	for _, k := range known {
		if !kr.hasKey(k.ID) {
			if ctx.Err() != nil {
				return false, ctx.Err()
			}
			if t := kr.deriver.derive(keyParamsOf(k)); t.key != nil {
				kr.putKey(k.ID, t.key, t.current)
			}
		}
		if !hasCurrentKey {
			hasCurrentKey = kr.isCurrentKey(k.ID) && k.ID > before
		}
	}
	missing := slices.IndexFunc(known, func(k fsm.SealKey) bool { return k.Uses > 0 && !kr.hasKey(k.ID) })
	switch {
	case len(passwords) > 0 && len(known) > 0 && kr.KeyCount() == 0:
		return false, &passphraseMismatchError{
			"encryption.passphrase is not the one that this cluster's attributes are sealed with, nor is any of " +
				"encryption.previous_passphrases: give this node the same values as the other nodes",
		}
	case missing >= 0:
		return false, &passphraseMismatchError{
			fmt.Sprintf(
				"%d attributes are sealed with a key that none of this node's passphrases derives: add the earlier passphrase"+
					" to encryption.previous_passphrases",
				known[missing].Uses,
			),
		}
	}
	return hasCurrentKey, nil
}

func keyParamsOf(k fsm.SealKey) auth.SealKeyParams {
	return auth.SealKeyParams{
		Salt: k.Salt, Check: k.Check, Params: auth.Argon2Params{MemoryKiB: k.MemoryKiB, Iterations: k.Iterations,
			Parallelism: k.Parallelism},
	}
}

// registerCurrentPassphraseKey registers a key for the current passphrase. It fails if another node was faster; the
// caller then retries.
func (kr *Keyring) registerCurrentPassphraseKey(ctx context.Context, lastKeyID uint32) error {
	c := kr.config
	key, r, err := auth.NewSealKey(c.Random, c.Sealing.Password, c.Sealing.Params)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, kr.config.Timeout)
	defer cancel()
	result, _, err := kr.log.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutSealKey{PutSealKey: &fsmpb.PutSealKey{
		After: lastKeyID, Salt: r.Salt[:], Check: r.Check[:],
		MemoryKib: r.Params.MemoryKiB, Iterations: r.Params.Iterations, Parallelism: uint32(r.Params.Parallelism),
	}}})
	if err != nil {
		return err
	}
	rejection := fsm.ResultError(result)
	if session.CodeOf(rejection) == session.CodeTooLarge {
		return &passphraseMismatchError{
			fmt.Sprintf(
				"this cluster has values sealed with %d different keys: run `hydrastore cluster reseal` before you set a new "+
					"encryption.passphrase",
				contract.MaxSealKeys,
			),
		}
	}
	if rejection != nil {
		return fmt.Errorf("register a seal key: %w", rejection)
	}
	kr.putKey(uint32(result.GetVersion()), key, true)
	kr.config.Logger.Info(
		"registered a new passphrase; it is used for sealing once all nodes have it",
		slog.Uint64("seal_key", result.GetVersion()),
	)
	return nil
}

// announceKeyIDsToCluster records this node's keys in the log, unless they are already recorded.
func (kr *Keyring) announceKeyIDsToCluster(ctx context.Context) error {
	kr.mu.RLock()
	ids := slices.Sorted(maps.Keys(kr.keys))
	kr.mu.RUnlock()
	self := kr.nodes.NodeID()
	if announced, ok := kr.KeysByNode()[self]; slices.Equal(announced, ids) && (ok || len(ids) == 0) {
		return nil
	}
	result, _, err := kr.log.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_HoldSealKeys{HoldSealKeys: &fsmpb.HoldSealKeys{Node: self, Ids: ids}}},
	)
	if err != nil {
		return err
	}
	if err := fsm.ResultError(result); err != nil {
		return fmt.Errorf("announce this node's seal keys: %w", err)
	}
	return nil
}

// KeysByNode returns the key ids that each node has announced, by node id.
func (kr *Keyring) KeysByNode() map[string][]uint32 {
	held := map[string][]uint32{}
	for _, h := range kr.machine.SealKeyHolders() {
		held[h.Node] = h.IDs
	}
	return held
}
