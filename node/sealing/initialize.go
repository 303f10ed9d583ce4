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
	"github.com/hydrastore/hydrastore/session"
)

// configMismatch is why a node may not serve with the passwords that it has.
type configMismatch struct{ text string }

func (m *configMismatch) Error() string { return m.text }

const (
	sealRetry = 100 * time.Millisecond
	// sealWatch is how often a node looks whether the cluster still knows what keys it holds.
	sealWatch = time.Second
)

// Run initializes the ring, and then sees to it that the cluster remembers: it knows a bounded number of nodes, and
// forgets the one that has said nothing for longest, which may be one that has run for long.
func (s *Ring) Run(ctx context.Context) {
	s.begin(ctx)
	if !s.ready.Load() {
		return
	}
	for every := time.NewTicker(sealWatch); ; {
		select {
		case <-every.C:
			s.lookAgain(ctx)
			s.remind(ctx)
		case q := <-s.questions:
			s.answer(ctx, q)
		case <-ctx.Done():
			every.Stop()
			return
		}
	}
}

// lookAgain derives what the node's passwords fit among keys that the cluster did not know before. A node that cannot
// open values among them goes on: it says so, and for those values others must be asked.
func (s *Ring) lookAgain(ctx context.Context) {
	now := s.knownKeys()
	if now == s.judged {
		return
	}
	err := s.Initialize(ctx)
	var bad *configMismatch
	if errors.As(err, &bad) {
		s.config.Logger.Error(
			"this node cannot open what is sealed in sessions that were moved here",
			slog.String("error", bad.text),
		)
		s.judged = now
	}
}

// knownKeys changes when the cluster knows other keys, and when a move has come to its end.
func (s *Ring) knownKeys() string {
	known, _ := s.machine.SealKeys()
	ids := make([]uint32, len(known))
	for i, k := range known {
		ids[i] = k.ID
	}
	return fmt.Sprint(s.machine.History(), ids)
}

// remind says what this node holds if the cluster has forgotten it. What fails is tried again.
func (s *Ring) remind(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	_ = s.tell(ctx)
}

// begin initializes the ring, trying again until the cluster can be read. A node whose passwords do not fit must stop.
func (s *Ring) begin(ctx context.Context) {
	for {
		err := s.Initialize(ctx)
		var bad *configMismatch
		switch {
		case err == nil:
			s.ready.Store(true)
			return
		case ctx.Err() != nil:
			return
		case errors.As(err, &bad):
			s.config.Fatal(bad)
			return
		}
		select {
		case <-time.After(sealRetry):
		case <-ctx.Done():
			return
		}
	}
}

// Initialize derives the keys that the cluster knows, makes one of the present password if it is new, and says what
// this node holds. Deriving takes as long as it takes: what is asked of the cluster before and after it has its own
// time each.
func (s *Ring) Initialize(ctx context.Context) error {
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	now := s.knownKeys()
	known, last := s.machine.SealKeys()
	current, err := s.judge(ctx, known)
	if err != nil {
		return err
	}
	s.judged = now
	if s.config.Sealing.Password != "" && !current && s.machine.Phase() == fsm.PhaseOpen {
		if err := s.add(ctx, last); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	return s.tell(ctx)
}

// catchUp makes sure that this node knows what the cluster does.
func (s *Ring) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	_, _, err := s.log.Confirm(ctx)
	return err
}

// judge derives what the node's passwords fit, and tells whether the present one is among that. A key that the cluster
// had before sessions were moved into it does not count: the newest key seals, and that is to be the present password's
// and not one of the other cluster.
func (s *Ring) judge(ctx context.Context, known []fsm.SealKey) (current bool, err error) {
	passwords, before := s.config.Sealing.Passwords(), s.machine.Moving().SealOffset
	s.forgetOthers(known)
	for _, k := range known {
		if !s.holds(k.ID) {
			if ctx.Err() != nil {
				return false, ctx.Err()
			}
			if t := s.derivations.derive(recipeOf(k)); t.key != nil {
				s.put(k.ID, t.key, t.present)
			}
		}
		current = current || s.isPresent(k.ID) && k.ID > before
	}
	missing := slices.IndexFunc(known, func(k fsm.SealKey) bool { return k.Uses > 0 && !s.holds(k.ID) })
	switch {
	case len(passwords) > 0 && len(known) > 0 && s.Held() == 0:
		return false, &configMismatch{
			"encryption.passphrase is not the one that this cluster's attributes are sealed with, nor is any of " +
				"encryption.previous_passphrases: give this node the other nodes' values",
		}
	case missing >= 0:
		return false, &configMismatch{
			fmt.Sprintf(
				"%d attributes are sealed with a key that none of this node's safe passwords gives: put the password that was "+
					"used before into encryption.previous_passphrases",
				known[missing].Uses,
			),
		}
	}
	return current, nil
}

func recipeOf(k fsm.SealKey) auth.SealRecipe {
	return auth.SealRecipe{
		Salt: k.Salt, Check: k.Check, Params: auth.Params{MemoryKiB: k.MemoryKiB, Iterations: k.Iterations,
			Parallelism: k.Parallelism},
	}
}

// add makes the key of the present password known. Another node may have been faster: then it is judged anew.
func (s *Ring) add(ctx context.Context, last uint32) error {
	c := s.config
	key, r, err := auth.NewSealKey(c.Random, c.Sealing.Password, c.Sealing.Params)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	result, _, err := s.log.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_PutSealKey{PutSealKey: &fsmpb.PutSealKey{
		After: last, Salt: r.Salt[:], Check: r.Check[:],
		MemoryKib: r.Params.MemoryKiB, Iterations: r.Params.Iterations, Parallelism: uint32(r.Params.Parallelism),
	}}})
	if err != nil {
		return err
	}
	refused := fsm.Refused(result)
	if session.CodeOf(refused) == session.CodeTooLarge {
		return &configMismatch{
			fmt.Sprintf(
				"this cluster has values sealed with %d different keys: bring them down with `hydrastore cluster reseal` before "+
					"a new encryption.passphrase",
				session.MaxSealKeys,
			),
		}
	}
	if refused != nil {
		return fmt.Errorf("make a seal key known: %w", refused)
	}
	s.put(uint32(result.GetVersion()), key, true)
	s.config.Logger.Info(
		"a new encryption.passphrase is known; it seals once all nodes have it",
		slog.Uint64("seal_key", result.GetVersion()),
	)
	return nil
}

// tell says what this node holds, unless that is known.
func (s *Ring) tell(ctx context.Context) error {
	s.mu.RLock()
	ids := slices.Sorted(maps.Keys(s.keys))
	s.mu.RUnlock()
	self := s.nodes.NodeID()
	if told, ok := s.HeldBy()[self]; slices.Equal(told, ids) && (ok || len(ids) == 0) {
		return nil
	}
	result, _, err := s.log.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_HoldSealKeys{HoldSealKeys: &fsmpb.HoldSealKeys{Node: self, Ids: ids}}},
	)
	if err != nil {
		return err
	}
	if err := fsm.Refused(result); err != nil {
		return fmt.Errorf("say which seal keys this node holds: %w", err)
	}
	return nil
}

// HeldBy tells which keys each node has said that it holds, by the nodes' ids.
func (s *Ring) HeldBy() map[string][]uint32 {
	held := map[string][]uint32{}
	for _, h := range s.machine.SealHolders() {
		held[h.Node] = h.IDs
	}
	return held
}
