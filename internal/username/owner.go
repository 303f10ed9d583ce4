package username

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/session"
)

// RealmSeparator separates the realm from the id in an application user's name. Account names never contain it.
const RealmSeparator = "/"

// FoldOwner returns the canonical name of a session owner: an account name, as Fold does, or an
// application user such as "shop/42". The id after the slash is not folded. "shop/" denotes the application's anonymous
// sessions.
func FoldOwner(name string) (string, error) {
	realm, id, found := strings.Cut(name, RealmSeparator)
	if !found {
		return Fold(name)
	}
	folded, err := Fold(realm)
	if err != nil {
		return "", err
	}
	return appUserName(folded, id), nil
}

// FoldPrefix returns the canonical form of a name prefix. As a prefix, "shop/" matches all users of the
// application.
func FoldPrefix(prefix string) (string, error) {
	folded, err := FoldOwner(prefix)
	if e, ok := errors.AsType[*session.Error](err); ok {
		about := *e
		about.Field = "user_prefix"
		return "", &about
	}
	if last, _ := utf8.DecodeLastRuneInString(prefix); err == nil && unicode.IsSpace(last) && !IsAppUser(folded) {
		folded += " " // "ann " matches "ann lee" but not "anna"
	}
	return folded, err
}

// appUserName returns the name of an application user. An id that is too long or unprintable is replaced by its
// SHA-256.
func appUserName(realm, id string) string {
	tooLong := len(realm)+len(RealmSeparator)+len(id) > session.MaxUserNameBytes
	if tooLong || !isPrintable(id) {
		sum := sha256.Sum256([]byte(id))
		id = "sha256:" + base64.RawURLEncoding.EncodeToString(sum[:])
	}
	return realm + RealmSeparator + id
}

// IsAppUser reports whether owner is an application user such as "shop/42", or the shared owner of an application's
// anonymous sessions, such as "shop/".
func IsAppUser(owner string) bool { return strings.Contains(owner, RealmSeparator) }

// IsSharedAnonymousOwner reports whether owner is the shared owner of an application's anonymous sessions, such as
// "shop/".
func IsSharedAnonymousOwner(owner string) bool {
	_, id, found := strings.Cut(owner, RealmSeparator)
	return found && id == ""
}

// anonymousMarker follows the service's name in the generated user name of an anonymous session that a service created.
const anonymousMarker = RealmSeparator + "anonymous:"

// AnonymousOwner returns the owner name for a service's new anonymous session. Each session gets its own owner,
// because a session's key grants all rights of its owner.
func AnonymousOwner(service string, id session.ID) (string, error) {
	name := service + anonymousMarker + id.String()
	if service == "" || len(name) > session.MaxUserNameBytes {
		return "", session.Invalid("anonymous", "needs a service with an account, whose name has at most %d bytes",
			session.MaxUserNameBytes-len(anonymousMarker)-len(id.String()))
	}
	return name, nil
}

// IsAnonymousOwner reports whether owner was returned by AnonymousOwner.
func IsAnonymousOwner(owner string) bool {
	_, id, found := strings.Cut(owner, anonymousMarker)
	if !found {
		return false
	}
	_, err := session.ParseID(id)
	return err == nil
}

// ShareOwner returns the name under which owner has its share of a queue. All anonymous sessions of a service have one,
// such as "web/anonymous:", because any visitor can have the service create more.
func ShareOwner(owner string) string {
	if !IsAnonymousOwner(owner) {
		return owner
	}
	service, _, _ := strings.Cut(owner, anonymousMarker)
	return service + anonymousMarker
}

// AppUser returns the owner name of the application's user with this id, or "" if the id is invalid.
func AppUser(a *session.Application, id string) string {
	if a.Realm == session.ClusterRealm {
		folded, err := Fold(id)
		if err != nil {
			return ""
		}
		return folded
	}
	realm := a.Realm
	if realm == "" {
		realm = a.Name
	}
	if id == "" {
		return ""
	}
	return appUserName(realm, id)
}

func isPrintable(id string) bool {
	return utf8.ValidString(id) && !strings.ContainsFunc(id, unicode.IsControl)
}
