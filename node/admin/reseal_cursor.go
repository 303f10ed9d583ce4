package admin

import (
	"encoding/base64"
	"slices"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/scan"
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
	return resealPrefixes[c.stage] + scan.EncodeCursor(c.seq)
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
	c.seq, err = scan.ParseCursor(text)
	return c, err
}
