package payload

import (
	"slices"
	"strings"
)

// known looks for the user where the usual log-in libraries keep it. Each place is written by a log-in only, and is
// gone after a log-out.
func (l *limits) known(tree any) (id, place string, ok bool) {
	session, ok := tree.(object)
	if !ok {
		return "", "", false
	}
	for _, look := range []func(object) (id, place string){
		passport, django, flaskLogin, warden, laravel, l.symfony, betterAuth,
	} {
		if id, place := look(session); id != "" {
			return id, place, true
		}
	}
	return "", "", false
}

// passport: passport keeps {"user": …} in Express, NestJS and Koa, where {} stays after a log-out. @fastify/passport
// has no object around the user.
func passport(session object) (id, place string) {
	kept, ok := session["passport"].(object)
	if !ok {
		return idOf(session["passport"]), "passport"
	}
	if user, ok := kept["user"]; ok {
		return idOf(user), "passport.user"
	}
	return idOf(kept), "passport"
}

func django(session object) (id, place string) {
	return idOf(session["_auth_user_id"]), "_auth_user_id"
}

func flaskLogin(session object) (id, place string) { return idOf(session["_user_id"]), "_user_id" }

// warden: the name holds the scope. Devise keeps a list around the id: [[42], "salt"].
func warden(session object) (id, place string) {
	isKey := func(name string) bool {
		return strings.HasPrefix(name, "warden.user.") && strings.HasSuffix(name, ".key")
	}
	return scoped(session, isKey, func(value any) string {
		for range 2 {
			if list, ok := value.(object); ok && list["0"] != nil {
				value = list["0"]
			}
		}
		return idOf(value)
	})
}

// laravel: the name holds the guard, and the SHA-1 of the guard's class (Illuminate\Auth\SessionGuard::getName). Before
// a second factor there is only "login.id".
func laravel(session object) (id, place string) {
	return scoped(session, func(name string) bool {
		hash := name[strings.LastIndexByte(name, '_')+1:]
		return strings.HasPrefix(name, "login_") && len(hash) == 40 && strings.Trim(hash, "0123456789abcdef") == ""
	}, idOf)
}

// symfony: the name holds the firewall, the value is a serialized token. In it, AbstractToken::__serialize writes the
// user, whether it is authenticated, nothing, attributes and roles. The token of an unfinished second factor has other
// parts.
func (l *limits) symfony(session object) (id, place string) {
	attributes, _ := session["_sf2_attributes"].(object)
	isToken := func(name string) bool { return strings.HasPrefix(name, "_security_") }
	id, place = scoped(attributes, isToken, func(value any) string {
		text, _ := value.(string)
		token, _ := l.decode(text).(object)
		for _, part := range []any{token, token["1"], token["2"]} {
			if data, ok := part.(object); ok && len(data) == 5 && data["1"] == true && data["2"] == nil {
				return idOf(data["0"])
			}
		}
		return ""
	})
	return id, "_sf2_attributes." + place
}

// betterAuth: better-auth's secondaryStorage holds the session and its user.
func betterAuth(session object) (id, place string) {
	kept, _ := session["session"].(object)
	if kept["token"] == nil || kept["expiresAt"] == nil {
		return "", ""
	}
	return idOf(kept["userId"]), "session.userId"
}

// scoped looks through the names that an application can have several of, one for each kind of user. It takes the
// first in the order of the alphabet, so that the answer is always the same; an operator who wants another one names
// its path.
func scoped(session object, matches func(name string) bool, id func(any) string) (found, place string) {
	var names []string
	for name := range session {
		if matches(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		if found := id(session[name]); found != "" {
			return found, name
		}
	}
	return "", ""
}
