package service

import (
	"context"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// resealing at once, so that they share log entries.
const resealsAtOnce = 64

// Reseal implements session.Cluster: it looks at one page of sessions and seals anew what an older key has sealed.
// Whoever changes such a value meanwhile wins.
func (s *Service) Reseal(ctx context.Context, c session.Call, from string) (session.Resealed, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	at, err := parseResealCursor(from)
	if err != nil {
		return session.Resealed{}, err
	}
	if _, err := s.authenticateAs(ctx, c, session.RoleAdmin); err != nil {
		return session.Resealed{}, err
	}
	key, err := s.sealing.Active()
	if err != nil {
		return session.Resealed{}, err
	}
	commands, next, err := s.resealPage(ctx, key, at)
	if err != nil {
		return session.Resealed{}, err
	}
	out := session.Resealed{}
	if out.Count, err = s.resealAll(ctx, commands); err != nil {
		return session.Resealed{}, session.ErrPartlyDone(err, out.Count, "some of the values were sealed anew")
	}
	if out = s.resealed(key, out); out.Left > 0 || next.stage == at.stage {
		out.NextCursor = next.String()
	}
	return out, nil
}

// resealPage makes the commands for one page and tells where the next one begins.
func (s *Service) resealPage(
	ctx context.Context,
	key sealing.Key,
	at resealCursor,
) ([]*fsmpb.Command, resealCursor, error) {
	if at.stage == resealUsers {
		return verifierCommands(key, s.fsm.ListUsers(at.name, session.MaxPageSize))
	}
	filter := session.Filter{Permanent: at.stage == resealPermanent}
	records, after, done := scan(ctx, s.fsm.ListOfAllNodes, filter, at.seq, s.fsm.LastSeq(), session.MaxPageSize)
	next := resealCursor{stage: at.stage, seq: after}
	if done {
		next = resealCursor{stage: at.stage + 1}
	}
	commands, err := resealCommands(key, records)
	return commands, next, err
}

// resealed completes an answer.
func (s *Service) resealed(key sealing.Key, out session.Resealed) session.Resealed {
	known, _ := s.fsm.SealKeys()
	for _, k := range known {
		if k.ID != key.ID {
			out.Left += k.Uses
		}
	}
	out.Meta = s.core.WriteMeta(s.log.Applied())
	return out
}

// resealCommands makes the commands for those sessions that need one.
func resealCommands(key sealing.Key, records []fsm.Record) (commands []*fsmpb.Command, err error) {
	for _, r := range records {
		some, err := resealSession(key, r)
		if err != nil {
			return nil, err
		}
		commands = append(commands, some...)
	}
	return commands, nil
}

// resealAll has several commands under way at once and returns how many values they replaced, and the worst error.
func (s *Service) resealAll(ctx context.Context, commands []*fsmpb.Command) (count int, err error) {
	var mu sync.Mutex
	var work sync.WaitGroup
	places := make(chan struct{}, resealsAtOnce)
	for _, command := range commands {
		places <- struct{}{}
		work.Go(func() {
			defer func() { <-places }()
			result, index, failed := s.core.Submit(ctx, command)
			if session.CodeOf(failed) == session.CodeNotFound {
				failed = nil // it has ended meanwhile
			}
			if failed == nil && s.log.WaitApplied(ctx, index) != nil {
				failed = session.ErrOutcomeUnknown()
			}
			mu.Lock()
			defer mu.Unlock()
			count += int(result.GetCount())
			if failed != nil {
				err = worse(err, failed)
			}
		})
	}
	work.Wait()
	return count, err
}

// resealBytes is when the values of one session go on in another command. Each is in it twice, sealed by both keys.
const resealBytes = 64 << 10

// resealSession makes the commands that seal a session's attributes anew, if there are any.
func resealSession(key sealing.Key, r fsm.Record) (commands []*fsmpb.Command, err error) {
	var replace *fsmpb.ReplaceSealed
	size := 0
	for _, a := range r.Attributes {
		anew, err := key.Reseal(r.ID, a)
		if err != nil {
			return nil, err
		}
		if anew == nil {
			continue
		}
		more := len(a.Name) + len(a.Value) + len(anew)
		if replace == nil || size+more > resealBytes {
			replace, size = &fsmpb.ReplaceSealed{Id: r.ID[:]}, 0
			commands = append(commands, &fsmpb.Command{Kind: &fsmpb.Command_ReplaceSealed{ReplaceSealed: replace}})
		}
		replace.Changes = append(replace.Changes, &fsmpb.SealedChange{Name: a.Name, Old: a.Value, New: anew})
		size += more
	}
	return commands, nil
}
