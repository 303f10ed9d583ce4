package service

import (
	"encoding/base64"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// resealStage is the kind of record that one page of Reseal re-encrypts: sessions, permanent sessions, accounts or
// second factors.
type resealStage int

const (
	resealSessions resealStage = iota
	resealPermanent
	resealUsers
	resealFactors
	resealDone
)

// resealPrefixes holds the cursor prefix of each resealStage. The non-empty prefixes never occur at the start of an
// ordinary list cursor.
var resealPrefixes = [...]string{resealSessions: "", resealPermanent: "p.", resealUsers: "u.", resealFactors: "f."}

// resealCursor is the position at which the next page of Reseal starts.
type resealCursor struct {
	stage resealStage
	seq   uint64 // continue after this session
	name  string // continue after this user
}

// String encodes the cursor for callers. It returns "" when the reseal is done.
func (c resealCursor) String() string {
	switch c.stage {
	case resealDone:
		return ""
	case resealUsers, resealFactors:
		return resealPrefixes[c.stage] + base64.RawURLEncoding.EncodeToString([]byte(c.name))
	}
	return resealPrefixes[c.stage] + encodeCursor(c.seq)
}

func parseResealCursor(text string) (c resealCursor, err error) {
	if len(text) >= 2 && text[1] == '.' {
		switch text[:2] {
		case resealPrefixes[resealPermanent]:
			c.stage = resealPermanent
		case resealPrefixes[resealUsers], resealPrefixes[resealFactors]:
			raw, err := base64.RawURLEncoding.DecodeString(text[2:])
			if err != nil || len(raw) > session.MaxUserNameBytes {
				return c, contract.ErrInvalidCursor()
			}
			return resealCursor{stage: resealStage(slices.Index(resealPrefixes[:], text[:2])), name: string(raw)}, nil
		}
		text = text[2:]
	}
	c.seq, err = parseCursor(text)
	return c, err
}

// buildPasswordMD5ResealCommands returns the commands that re-encrypt the stored password MD5s of one page of users.
func buildPasswordMD5ResealCommands(
	key sealing.Key,
	records []fsm.UserRecord,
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

// buildTOTPResealCommands returns the commands that re-encrypt the TOTP secrets of one page of users.
func (s *Service) buildTOTPResealCommands(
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
		commands = append(commands, secondFactorsCommand(&fsmpb.PutSecondFactors{
			User: name, Factors: factors, ExpectedVersion: ptr(factors.Version),
			Reason: fsmpb.PutSecondFactors_REASON_RESEALED, Caller: &fsmpb.Caller{System: true},
		}))
	}
	next.stage = resealDone
	if len(names) == session.MaxPageSize {
		next = resealCursor{stage: resealFactors, name: names[len(names)-1]}
	}
	return commands, next, nil
}
