package service

import (
	"context"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// maxConcurrentReseals is how many re-encryption commands are in flight at once, so that they share log entries.
const maxConcurrentReseals = 64

// Reseal re-encrypts with the active seal key the values that older keys have sealed, for one page of sessions or
// users. Start with from "" and pass NextCursor until it is empty. A concurrent write to a value wins. It requires role
// admin and works on every node.
func (s *Service) Reseal(ctx context.Context, c contract.Call, cursor string) (session.ResealResult, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	at, err := parseResealCursor(cursor)
	if err != nil {
		return session.ResealResult{}, err
	}
	if _, err := s.authenticateAs(ctx, c, contract.ScopeAdmin); err != nil {
		return session.ResealResult{}, err
	}
	key, err := s.sealing.ActiveKey()
	if err != nil {
		return session.ResealResult{}, err
	}
	commands, next, err := s.buildResealCommandsForPage(ctx, key, at)
	if err != nil {
		return session.ResealResult{}, err
	}
	out := session.ResealResult{}
	if out.Count, err = s.submitResealCommands(ctx, commands); err != nil {
		return session.ResealResult{}, contract.ErrRequestPartlyApplied(err, out.Count, "some of the values were resealed")
	}
	if out = s.addRemainingResealCount(key, out); out.Left > 0 || next.stage == at.stage {
		out.NextCursor = next.String()
	}
	return out, nil
}

// buildResealCommandsForPage returns the commands for one page and the cursor of the next.
func (s *Service) buildResealCommandsForPage(
	ctx context.Context,
	key sealing.Key,
	at resealCursor,
) ([]*fsmpb.Command, resealCursor, error) {
	if at.stage == resealUsers {
		return buildPasswordMD5ResealCommands(key, s.fsm.ListUsers(at.name, session.MaxPageSize))
	}
	if at.stage == resealFactors {
		return s.buildTOTPResealCommands(key, at.name)
	}
	filter := session.Filter{Permanent: at.stage == resealPermanent}
	records, after, done := scanSessions(ctx, s.fsm.ListClusterSessions, filter, at.seq, s.fsm.LastSessionSeq(),
		session.MaxPageSize)
	next := resealCursor{stage: at.stage, seq: after}
	if done {
		next = resealCursor{stage: at.stage + 1}
	}
	commands, err := buildSessionResealCommands(key, records)
	return commands, next, err
}

// addRemainingResealCount adds to out the response metadata and the count of what still needs re-encryption with key.
func (s *Service) addRemainingResealCount(key sealing.Key, out session.ResealResult) session.ResealResult {
	known, _ := s.fsm.SealKeys()
	for _, k := range known {
		if k.ID != key.ID {
			out.Left += k.Uses
		}
	}
	out.ResponseMeta = s.core.ResponseMetaForWrite(s.log.AppliedIndex())
	return out
}

// buildSessionResealCommands returns the commands for the sessions that need resealing.
func buildSessionResealCommands(key sealing.Key, records []fsm.SessionRecord) (commands []*fsmpb.Command, err error) {
	for _, r := range records {
		found, err := resealSession(key, r)
		if err != nil {
			return nil, err
		}
		commands = append(commands, found...)
	}
	return commands, nil
}

// submitResealCommands submits the commands concurrently. It returns the number of replaced values and the worst error.
func (s *Service) submitResealCommands(ctx context.Context, commands []*fsmpb.Command) (count int, err error) {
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
				err = moreSevereError(err, failed)
			}
		})
	}
	work.Wait()
	return count, err
}

// resealBytes is the size at which the re-encryption of a session's attributes is split into another command. A command
// holds each value twice, under the old and the new key.
const resealBytes = 64 << 10

// resealSession returns the commands, if any, that reseal a session's attributes.
func resealSession(key sealing.Key, r fsm.SessionRecord) (commands []*fsmpb.Command, err error) {
	var replace *fsmpb.ReplaceSealed
	size := 0
	for _, a := range r.Attributes {
		resealed, err := key.ResealAttribute(r.ID, a)
		if err != nil {
			return nil, err
		}
		if resealed == nil {
			continue
		}
		more := len(a.Name) + len(a.Value) + len(resealed)
		if replace == nil || size+more > resealBytes {
			replace, size = &fsmpb.ReplaceSealed{Id: r.ID[:]}, 0
			commands = append(commands, &fsmpb.Command{Kind: &fsmpb.Command_ReplaceSealed{ReplaceSealed: replace}})
		}
		replace.Changes = append(replace.Changes, &fsmpb.SealedChange{Name: a.Name, Old: a.Value, New: resealed})
		size += more
	}
	return commands, nil
}
