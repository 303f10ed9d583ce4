package payload

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// None is the path of an application whose values are never looked into.
const None = "none"

// User returns the id of the person who is logged in according to a stored value, and the place where the id stands,
// for operators. ok is false for anonymous sessions and for values that cannot be read.
//
// An empty path looks where passport, Django, Flask-Login, Warden and Devise, Laravel, Symfony and better-auth keep
// the id. It never guesses by names: Symfony keeps the last name that somebody typed, also after a wrong password.
// Any other path names the place, with dots: "user.id", or "user". Where an object stands there, its id, _id, userId,
// user_id, sub, username or email is taken, in this order. Numbers and texts are the same id.
//
// The same id means another person in another application.
func User(value []byte, path string) (id, place string, ok bool) {
	if len(value) == 0 || path == None {
		return "", "", false
	}
	l := newLimits()
	tree := l.open(string(value))
	if path == "" {
		return l.known(tree)
	}
	if tree == nil {
		tree = gobValue(string(value))
	}
	id = idOf(l.at(tree, path))
	return id, path, id != ""
}

// UserOfHash is User for a session that is a hash. field returns a field's value, or nil; it is called for a few
// names only. A path begins with a field's name. Without a path, the user is looked for where @mgcrea/fastify-session
// and Spring Session keep their data.
func UserOfHash(field func(name string) []byte, path string) (id, place string, ok bool) {
	if path == None {
		return "", "", false
	}
	if path != "" {
		return userOfField(field, path)
	}
	if id, place, ok := User(field("data"), ""); ok {
		return id, "data." + place, true
	}
	const context = "sessionAttr:SPRING_SECURITY_CONTEXT"
	l := newLimits()
	security := l.open(string(field(context)))
	if l.at(security, "authentication.authenticated") != true {
		return "", "", false
	}
	principal := l.at(security, "authentication.principal")
	if o, ok := principal.(object); ok && idOf(o["username"]) != "" {
		principal = o["username"] // the name that Spring Session's own index has, too
	}
	id = idOf(principal)
	return id, context + ".authentication.principal", id != ""
}

func userOfField(field func(name string) []byte, path string) (id, place string, ok bool) {
	for name, rest := range splits(path) {
		value := field(name)
		if value == nil {
			continue
		}
		if rest != "" {
			id, _, ok = User(value, rest)
			return id, path, ok
		}
		if o, structured := newLimits().open(string(value)).(object); structured {
			id = idOf(o)
		} else {
			id = idOf(string(value))
		}
		return id, path, id != ""
	}
	return "", "", false
}

// splits yields a path's first name and the rest, the longest name first: names can contain dots.
func splits(path string) func(yield func(name, rest string) bool) {
	return func(yield func(name, rest string) bool) {
		for end := len(path); end > 0; end = strings.LastIndexByte(path[:end], '.') {
			if !yield(path[:end], strings.TrimPrefix(path[end:], ".")) {
				return
			}
		}
	}
}

// open decodes a stored value, also where it is a text that holds the value, as Laravel writes it.
func (l *limits) open(text string) any {
	value := l.decode(text)
	for {
		inner, ok := value.(string)
		if !ok {
			return value
		}
		value = l.decode(inner)
	}
}

// at returns what stands at a path, or nil. It looks into texts that hold a value of their own.
func (l *limits) at(value any, path string) any {
	for path != "" {
		if text, ok := value.(string); ok {
			value = l.open(text)
		}
		o, ok := value.(object)
		if !ok {
			return nil
		}
		found := false
		for name, rest := range splits(path) {
			if value, found = o[name]; found {
				path = rest
				break
			}
		}
		if !found {
			return nil
		}
	}
	return value
}

// idOf returns the id that a value is or has, or "". An id goes into logs and lists, so it is a short text without
// control characters.
func idOf(value any) string {
	const longest = 255
	switch value := value.(type) {
	case string:
		if len(value) > longest || !utf8.ValidString(value) || strings.ContainsFunc(value, unicode.IsControl) {
			return ""
		}
		return value
	case object:
		for _, name := range []string{"id", "_id", "userId", "user_id", "sub", "username", "email"} {
			if id, ok := value[name].(string); ok && idOf(id) != "" {
				return id
			}
		}
	}
	return ""
}
