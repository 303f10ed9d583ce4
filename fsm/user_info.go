package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// encodedUserInfo is a session.UserInfo as stored: the e-mail address, a line feed, and the groups joined by
// contract.GroupSeparator. In claims, another line feed and a display name may follow. It is empty for the zero value.
type encodedUserInfo string

// encodeUserInfo validates and encodes an e-mail address and groups.
func encodeUserInfo(email string, groups []string) (encodedUserInfo, error) {
	if email == "" && len(groups) == 0 {
		return "", nil
	}
	info, err := contract.NormalizeUserInfo(session.UserInfo{Email: email, Groups: groups})
	return encodedUserInfo(info.Email + "\n" + strings.Join(info.Groups, contract.GroupSeparator)), err
}

// withDisplayName adds a valid display name to a result of encodeUserInfo.
func (e encodedUserInfo) withDisplayName(name string) encodedUserInfo {
	if name == "" {
		return e
	}
	return cmp.Or(e, "\n") + "\n" + encodedUserInfo(name)
}

func (e encodedUserInfo) displayName() string {
	_, rest, _ := strings.Cut(string(e), "\n")
	_, name, _ := strings.Cut(rest, "\n")
	return name
}

func (e encodedUserInfo) decode() session.UserInfo {
	email, rest, _ := strings.Cut(string(e), "\n")
	groups, _, _ := strings.Cut(rest, "\n")
	if groups == "" {
		return session.UserInfo{Email: email}
	}
	return session.UserInfo{Email: email, Groups: strings.Split(groups, contract.GroupSeparator)}
}

func (us *userTable) accountInfo(u *userRec) encodedUserInfo {
	if u.flags&userHasInfo == 0 {
		return ""
	}
	return encodedUserInfo(us.arena.Get(u.details))
}

// setAccountInfo stores the e-mail address and groups of an account that does not belong to an application.
func (us *userTable) setAccountInfo(u *userRec, info encodedUserInfo) {
	us.arena.Replace(&u.details, []byte(info))
	setFlag(&u.flags, userHasInfo, info != "")
}

// effectiveUserInfo returns the groups of a session's account and of its claims, and the first e-mail address among
// them. groupsExpiryMS is when the groups of the claims expire; 0 = there are none.
func (s *state) effectiveUserInfo(r *sessionRec, claims sessionClaims) (info session.UserInfo, groupsExpiryMS int64) {
	info = claims.info.decode()
	if r.isSiteKey() { // any other session ends with its claims
		groupsExpiryMS = claims.expiryMS
	}
	account := s.users.accountInfo(s.users.at(r.user)).decode()
	if len(info.Groups) == 0 {
		info.Groups = account.Groups
	} else if len(account.Groups) > 0 {
		info.Groups = append(info.Groups, account.Groups...)
		slices.Sort(info.Groups)
		info.Groups = slices.Compact(info.Groups)
	}
	info.Email = cmp.Or(account.Email, info.Email)
	return info, groupsExpiryMS
}

func changesUserInfo(c *fsmpb.PutUser) bool { return c.Email != nil || c.Groups != nil }

// mergeUserInfo returns the account's e-mail address and groups after c, or nil if c names neither.
func (us *userTable) mergeUserInfo(c *fsmpb.PutUser) (*encodedUserInfo, *session.Error) {
	if !changesUserInfo(c) {
		return nil, nil
	}
	var info session.UserInfo
	if slot := us.find(c.Name); slot != 0 {
		info = us.accountInfo(us.at(slot)).decode()
	}
	if c.Email != nil {
		info.Email = *c.Email
	}
	if c.Groups != nil {
		info.Groups = c.Groups.Names
	}
	encoded, err := encodeUserInfo(info.Email, info.Groups)
	if err != nil {
		return nil, invalidField("groups", err)
	}
	return &encoded, nil
}
