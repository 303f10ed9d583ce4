package session

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"
)

// PeopleMark stands between an application, or the table of users that it shares, and the id of one of them. No account
// has it in its name.
const PeopleMark = "/"

// FoldOwner brings the name of whoever may have sessions to the form in which the cluster knows it: a user's, as
// FoldUserName does, or that of an application's user, such as "shop/42". The part behind the slash stays as the
// application spells it. "shop/" means the application's visitors.
func FoldOwner(name string) (string, error) {
	people, id, found := strings.Cut(name, PeopleMark)
	if !found {
		return FoldUserName(name)
	}
	folded, err := FoldUserName(people)
	if err != nil {
		return "", err
	}
	return personOf(folded, id), nil
}

// FoldUserPrefix brings the beginning of a name to the form that names have. It is no name: "shop/" means all users of
// the application.
func FoldUserPrefix(prefix string) (string, error) {
	folded, err := FoldOwner(prefix)
	var e *Error
	if errors.As(err, &e) {
		about := *e
		about.Field = "user_prefix"
		return "", &about
	}
	if last, _ := utf8.DecodeLastRuneInString(prefix); err == nil && unicode.IsSpace(last) && !IsPerson(folded) {
		folded += " " // "ann " begins "ann lee", and not "anna"
	}
	return folded, err
}

// personOf names a user of an application. An id that is too long or unprintable is replaced by its SHA-256.
func personOf(people, id string) string {
	if len(people)+len(PeopleMark)+len(id) > MaxUserNameBytes || id != "" && !isPersonID(id) {
		sum := sha256.Sum256([]byte(id))
		id = "sha256:" + base64.RawURLEncoding.EncodeToString(sum[:])
	}
	return people + PeopleMark + id
}

// IsPerson reports whether the name of an owner is that of an application's user, or of its visitors.
func IsPerson(owner string) bool { return strings.Contains(owner, PeopleMark) }

// AreVisitors reports whether the name of an owner stands for an application's visitors.
func AreVisitors(owner string) bool {
	_, id, found := strings.Cut(owner, PeopleMark)
	return found && id == ""
}

// visitorMark begins the id of somebody for whom a service has made a session, and who has not logged in.
const visitorMark = PeopleMark + "visitor:"

// VisitorOf names a new visitor of a service. Each has a name of its own, because who has the key of a session may do
// what its user may.
func VisitorOf(service string, id ID) (string, error) {
	name := service + visitorMark + id.String()
	if service == "" || len(name) > MaxUserNameBytes {
		return "", Invalid("anonymous", "needs a service with an account, whose name has at most %d bytes",
			MaxUserNameBytes-len(visitorMark)-len(id.String()))
	}
	return name, nil
}

// IsVisitor reports whether the name of an owner was made by VisitorOf.
func IsVisitor(owner string) bool {
	_, id, found := strings.Cut(owner, visitorMark)
	if !found {
		return false
	}
	_, err := ParseID(id)
	return err == nil
}

// TakesAlong reports whether a user's log-in in the place of a session takes the session's attributes along.
func TakesAlong(user, owner string) bool { return user == owner || IsVisitor(owner) }

// Person names one of the application's users as the cluster knows it. "" = nobody: id is none that can be known.
func (a *Application) Person(id string) string {
	if a.People == PeopleOfCluster {
		folded, err := FoldUserName(id)
		if err != nil {
			return ""
		}
		return folded
	}
	people := a.People
	if people == "" {
		people = a.Name
	}
	if id == "" {
		return ""
	}
	return personOf(people, id)
}

func isPersonID(id string) bool {
	return id != "" && utf8.ValidString(id) && !strings.ContainsFunc(id, unicode.IsControl)
}
