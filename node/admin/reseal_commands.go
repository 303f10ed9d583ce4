package admin

import (
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// sessionCommands returns the commands for the sessions that need resealing.
func sessionCommands(key sealing.Key, records []fsm.SessionRecord) (commands []*fsmpb.Command, err error) {
	for _, r := range records {
		found, err := resealSession(key, r)
		if err != nil {
			return nil, err
		}
		commands = append(commands, found...)
	}
	return commands, nil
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

// verifierCommands returns the commands that re-encrypt the stored password MD5s of one page of users.
func verifierCommands(
	key sealing.Key, records []fsm.UserRecord,
) (commands []*fsmpb.Command, next resealCursor, err error) {
	for _, u := range records {
		resealed, err := key.ResealPasswordMD5(u.Name, u.Verifier)
		if err != nil {
			return nil, next, err
		}
		if resealed == nil {
			continue
		}
		commands = append(commands, &fsmpb.Command{Kind: &fsmpb.Command_ReplaceSealed{ReplaceSealed: &fsmpb.ReplaceSealed{
			User: u.Name, Changes: []*fsmpb.SealedChange{{Old: u.Verifier, New: resealed}},
		}}})
	}
	next.stage = resealFactors
	if len(records) == session.MaxPageSize {
		next = resealCursor{stage: resealUsers, name: records[len(records)-1].Name}
	}
	return commands, next, nil
}

// totpCommands returns the commands that re-encrypt the TOTP secrets of one page of users.
func (s *ResealService) totpCommands(
	key sealing.Key, after string,
) (commands []*fsmpb.Command, next resealCursor, err error) {
	names := s.fsm.ListEnrolledUsers(after, session.MaxPageSize)
	for _, name := range names {
		factors := s.fsm.SecondFactors(name)
		resealed, err := key.ResealTOTPSecret(factors.GetHandle(), factors.GetSealedTotpSecret())
		if err != nil {
			return nil, next, err
		}
		if resealed == nil {
			continue
		}
		factors.SealedTotpSecret = resealed
		put := &fsmpb.PutSecondFactors{
			User: name, Factors: factors, ExpectedVersion: new(factors.Version),
			Reason: fsmpb.PutSecondFactors_REASON_RESEALED, Caller: &fsmpb.Caller{System: true},
		}
		commands = append(commands, &fsmpb.Command{Kind: &fsmpb.Command_PutSecondFactors{PutSecondFactors: put}})
	}
	next.stage = resealDone
	if len(names) == session.MaxPageSize {
		next = resealCursor{stage: resealFactors, name: names[len(names)-1]}
	}
	return commands, next, nil
}
