package admin

import (
	"context"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/internal/scan"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// ResealService re-encrypts sealed values with the active seal key.
type ResealService struct {
	core       *core.Core
	fsm        *fsm.Machine
	log        core.Log
	sealing    *sealing.Keyring
	authorizer *access.Authorizer
}

// maxConcurrentReseals is how many re-encryption commands are in flight at once, so that they share log entries.
const maxConcurrentReseals = 64

// Reseal re-encrypts with the active seal key the values that older keys have sealed, for one page of sessions or
// users. Start with from "" and pass NextCursor until it is empty. A concurrent write to a value wins. It requires role
// admin and works on every node.
func (s *ResealService) Reseal(ctx context.Context, c contract.Call, cursor string) (session.ResealResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	at, err := parseResealCursor(cursor)
	if err != nil {
		return session.ResealResult{}, err
	}
	if _, err := s.authorizer.Authorize(ctx, c, contract.ScopeAdmin); err != nil {
		return session.ResealResult{}, err
	}
	key, err := s.sealing.ActiveKey()
	if err != nil {
		return session.ResealResult{}, err
	}
	commands, next, err := s.pageCommands(ctx, key, at)
	if err != nil {
		return session.ResealResult{}, err
	}
	out := session.ResealResult{}
	if out.Count, err = s.submit(ctx, commands); err != nil {
		return session.ResealResult{}, contract.ErrRequestPartlyApplied(err, out.Count, "some of the values were resealed")
	}
	if out = s.withRemaining(key, out); out.Left > 0 || next.stage == at.stage {
		out.NextCursor = next.String()
	}
	return out, nil
}

// pageCommands returns the commands for one page and the cursor of the next.
func (s *ResealService) pageCommands(
	ctx context.Context, key sealing.Key, at resealCursor,
) ([]*fsmpb.Command, resealCursor, error) {
	if at.stage == resealUsers {
		return verifierCommands(key, s.fsm.ListUsers(at.name, session.MaxPageSize))
	}
	if at.stage == resealFactors {
		return s.totpCommands(key, at.name)
	}
	filter := session.Filter{Permanent: at.stage == resealPermanent}
	records, after, done := scan.Sessions(ctx, s.fsm.ListClusterSessions, filter, at.seq, s.fsm.LastSessionSeq(),
		session.MaxPageSize)
	next := resealCursor{stage: at.stage, seq: after}
	if done {
		next = resealCursor{stage: at.stage + 1}
	}
	commands, err := sessionCommands(key, records)
	return commands, next, err
}

// withRemaining adds to out the response metadata and the count of what still needs re-encryption with key.
func (s *ResealService) withRemaining(key sealing.Key, out session.ResealResult) session.ResealResult {
	known, _ := s.fsm.SealKeys()
	for _, k := range known {
		if k.ID != key.ID {
			out.Left += k.Uses
		}
	}
	out.ResponseMeta = s.core.ResponseMetaForWrite(s.log.AppliedIndex())
	return out
}

// submit submits the commands concurrently. It returns the number of replaced values and the worst error.
func (s *ResealService) submit(ctx context.Context, commands []*fsmpb.Command) (count int, err error) {
	var mu sync.Mutex
	var work sync.WaitGroup
	slots := make(chan struct{}, maxConcurrentReseals)
	for _, command := range commands {
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			result, index, failed := s.core.Submit(ctx, command)
			if session.CodeOf(failed) == session.CodeNotFound {
				failed = nil // the session is gone
			}
			if failed == nil && s.log.WaitApplied(ctx, index) != nil {
				failed = contract.ErrOutcomeUnknown()
			}
			mu.Lock()
			defer mu.Unlock()
			count += int(result.GetCount())
			if failed != nil {
				err = core.MoreSevere(err, failed)
			}
		})
	}
	work.Wait()
	return count, err
}
