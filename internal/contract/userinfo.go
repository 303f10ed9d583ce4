package contract

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// MaxGroupNameBytes bounds the name of one group.
	MaxGroupNameBytes = 128
	// MaxGroupsBytes bounds the groups that one source gives a user, joined by GroupSeparator. Proxies pass the groups in
	// one header, which web servers commonly limit to 8 KiB.
	MaxGroupsBytes = 2048
	// MaxEmailBytes bounds an e-mail address (RFC 5321, section 4.5.3.1.3).
	MaxEmailBytes = 254
	// MaxDisplayNameBytes bounds a user's full name.
	MaxDisplayNameBytes = 256
	// MaxUserInfoBytes bounds the groups, e-mail address and full name of a user together.
	MaxUserInfoBytes = MaxGroupsBytes + MaxEmailBytes + MaxDisplayNameBytes
	// GroupSeparator separates the names in a list of groups. No name contains it.
	GroupSeparator = ","
)

// NormalizeUserInfo validates i and returns it in canonical form. Errors: CodeInvalid, CodeTooLarge.
func NormalizeUserInfo(i session.UserInfo) (session.UserInfo, error) {
	if err := ValidateEmail(i.Email); err != nil {
		return i, err
	}
	for _, name := range i.Groups {
		if err := ValidateGroupName(name); err != nil {
			return i, err
		}
	}
	i.Groups = slices.Compact(slices.Sorted(slices.Values(i.Groups)))
	if size := len(strings.Join(i.Groups, GroupSeparator)); size > MaxGroupsBytes {
		return i, session.TooLarge("groups", "the groups of a user have at most %d bytes, these have %d", MaxGroupsBytes,
			size)
	}
	return i, nil
}

// ExternalUserInfo is Normalize for the values of a directory or an identity provider. It omits an invalid address or
// group name, which no access rule could name. Too many groups are still CodeTooLarge, because truncation could drop
// the group that matters.
func ExternalUserInfo(email string, groups []string) (session.UserInfo, error) {
	if ValidateEmail(email) != nil {
		email = ""
	}
	groups = slices.DeleteFunc(slices.Clone(groups), func(name string) bool { return ValidateGroupName(name) != nil })
	return NormalizeUserInfo(session.UserInfo{Email: email, Groups: groups})
}

// ValidateGroupName validates a group's name: one line of printable text without a comma.
func ValidateGroupName(name string) error {
	switch {
	case len(name) > MaxGroupNameBytes:
		return session.TooLarge("groups", "a group's name has at most %d bytes", MaxGroupNameBytes)
	case name == "" || !isTrimmedLine(name) || strings.Contains(name, GroupSeparator):
		return session.Invalid("groups", "a group's name is one line of text, without commas or spaces around it")
	}
	return nil
}

// ValidateEmail checks that address is empty or has the form NAME@DOMAIN.
func ValidateEmail(address string) error {
	at := strings.LastIndexByte(address, '@')
	switch {
	case address == "":
		return nil
	case len(address) > MaxEmailBytes:
		return session.TooLarge("email", "an e-mail address has at most %d bytes", MaxEmailBytes)
	case at < 1 || at == len(address)-1 || !isTrimmedLine(address) || strings.Contains(address, " "):
		return session.Invalid("email", "an e-mail address such as ann@example.org is needed")
	}
	return nil
}

// ValidateDisplayName checks that name is empty or one line of printable text.
func ValidateDisplayName(name string) error {
	if len(name) > MaxDisplayNameBytes || !isTrimmedLine(name) {
		return session.Invalid("display_name", "must be one line of at most %d bytes", MaxDisplayNameBytes)
	}
	return nil
}

// MaxListedGroups bounds GroupList.Items.
const MaxListedGroups = 1000

// Group is a group name that at least one account has.
type Group struct {
	Name    string
	Members int // accounts
}

// GroupList holds the groups of accounts. It lacks those that only a directory or an identity provider assigns.
type GroupList struct {
	Items     []Group // sorted by name
	Truncated bool    // there are more than MaxListedGroups
}

// UserFilter selects accounts; the zero value selects all. Fields combine with "and".
type UserFilter struct {
	Text  string // a part of the name or the e-mail address, in any case
	Group string
}
