package kv

import (
	"context"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
	"github.com/hydrastore/hydrastore/session"
)

// Limits of one lookup.
const (
	maxCookieIDs   = 256
	prefixSample   = 2048 // keys whose names are searched for prefixes
	maxKeyPrefixes = 16
	maxFoundKeys   = 8
)

// lookupFlow gives all lookups together one application's share of the expensive slots. No application has this name.
const lookupFlow = "/lookups"

// sessionLookup is one search for the keys that belong to a cookie.
type sessionLookup struct {
	*sessionKeyClassifier
	fsm    *fsm.Machine
	ids    []string // that the cookie may contain
	nowMS  int64
	budget *payload.Budget
}

// FindSession describes the keys of an application that belong to a pasted cookie, as this node has them at nowMS. No
// error contains the cookie. Errors: CodeInvalid and CodeTooLarge for the field "cookie", CodeOverloaded,
// contract.ErrNoSuchApplication.
func (s *Service) FindSession(
	ctx context.Context, application, cookie string, nowMS int64,
) (session.SessionLookup, error) {
	if len(cookie) > session.MaxCookieBytes {
		return session.SessionLookup{}, errTooManyCookies()
	}
	settings := s.fsm.AppSettings(application)
	if settings == nil {
		return session.SessionLookup{}, contract.ErrNoSuchApplication()
	}
	classifier, err := s.classifierOf(settings)
	if err != nil {
		return session.SessionLookup{}, err
	}
	release, err := s.expensiveSlots.Acquire(ctx, lookupFlow)
	if err != nil {
		return session.SessionLookup{}, err
	}
	defer release()
	l := sessionLookup{
		sessionKeyClassifier: classifier, fsm: s.fsm, ids: profile.CookieIDs(cookie), nowMS: nowMS,
		budget: payload.NewBudget(ctx, profile.MaxDecodeBytes),
	}
	return l.run()
}

func errTooManyCookies() error {
	return session.TooLarge("cookie", "is too long, or has too many possible ids; give only the session's cookie")
}

func errNoSessionID() error {
	return session.Invalid("cookie", "contains no id that fits the application's session patterns. "+
		"If the cookie is encrypted, give the id or the name of the key")
}

func (l *sessionLookup) run() (found session.SessionLookup, _ error) {
	if len(l.ids) > maxCookieIDs {
		return found, errTooManyCookies()
	}
	names := l.possibleNames()
	if len(names) > session.MaxKeyFingerprints {
		return found, errTooManyCookies()
	}
	stored := l.storedKeys(slices.Concat(names, l.ids)) // the text may be the whole name, also of a plain key
	if len(stored) > 0 {
		names = nil
	}
	for _, k := range stored {
		found.Keys = append(found.Keys, l.describe(k))
		names = append(names, k.Name)
	}
	if len(names) == 0 {
		return found, errNoSessionID()
	}
	for _, name := range names {
		found.Fingerprints = append(found.Fingerprints, contract.FormatKeyFingerprint(l.settings.KeyFingerprint(name)))
	}
	if p := l.Profile(); p != nil {
		found.Profile = p.Name
	}
	return found, nil
}

// possibleNames returns the distinct names of the session keys that the cookie may stand for.
func (l *sessionLookup) possibleNames() (names []string) {
	prefixes := l.prefixesInUse()
	for _, id := range l.ids {
		names = append(names, l.SessionKeyNames(id, prefixes)...)
		if _, isName := l.MatchSessionKey(id); isName {
			names = append(names, id)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// prefixesInUse returns what precedes the ids in a sample of the application's session keys.
func (l *sessionLookup) prefixesInUse() (prefixes []string) {
	sampled := 0
	for _, name := range l.fsm.SampleKeys(l.settings.Name) {
		if prefix, ok := l.MatchSessionKey(name); ok && !slices.Contains(prefixes, prefix) {
			prefixes = append(prefixes, prefix)
		}
		sampled++
		if sampled == prefixSample || len(prefixes) == maxKeyPrefixes {
			break
		}
	}
	return prefixes
}

// storedKeys returns the first keys that exist under one of the names, in any database.
func (l *sessionLookup) storedKeys(names []string) (stored []fsm.KeyInfo) {
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		for db := range keyspace.Databases {
			k := l.fsm.KeyInfo(l.settings.Name, db, name)
			if k.Value != nil && len(stored) < maxFoundKeys {
				stored = append(stored, k)
			}
		}
	}
	return stored
}

func (l *sessionLookup) describe(k fsm.KeyInfo) session.StoredKey {
	described := session.StoredKey{
		Database: k.DB, Session: k.Session, User: k.Owner, Unreadable: k.Unreadable, Type: k.Value.Type().String(),
	}
	for element := range k.Value.Elements() {
		described.Bytes += len(element)
	}
	if k.ExpireAt != 0 {
		described.TTL = time.Duration(max(k.ExpireAt-l.nowMS+999, 1000)/1000) * time.Second
	}
	if k.IsSession {
		prefix, _ := l.MatchSessionKey(k.Name)
		secrets := append([]string{k.Name[len(prefix):]}, slices.DeleteFunc(slices.Clone(l.ids), isTooShortForID)...)
		described.Fields = l.FieldNames(profile.ContentFromValue(k.Value).WithBudget(l.budget), secrets)
	}
	return described
}

// isTooShortForID excludes the other parts of a header, such as the value of "theme=dark".
func isTooShortForID(text string) bool { return len(text) < 16 }
