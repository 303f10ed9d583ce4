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
	maxBannedUsers = 8
)

// lookupFlow gives all lookups together one application's share of the expensive slots. No application has this name.
const lookupFlow = "/lookups"

// sessionLookup is one search for the keys that belong to a cookie.
type sessionLookup struct {
	*sessionKeyClassifier
	fsm    *fsm.Machine
	ids    []string // that the cookie may contain
	names  []string // of the session keys that the cookie may stand for
	nowMS  int64
	budget *payload.Budget
}

// FindSession describes the keys of an application that belong to a pasted cookie, as this node has them at nowMS. No
// error contains the cookie. Errors: CodeInvalid and CodeTooLarge for the field "cookie", CodeOverloaded,
// contract.ErrNoSuchApplication.
func (s *Service) FindSession(
	ctx context.Context, application, cookie string, nowMS int64,
) (session.SessionLookup, error) {
	l, release, err := s.startLookup(ctx, session.CookieQuery{Application: application, Cookie: cookie}, nowMS)
	if err != nil {
		return session.SessionLookup{}, err
	}
	defer release()
	return l.run()
}

// FindBans returns the bans on the keys that belong to a cookie: those of the first maxBannedUsers users in history,
// and those without a user. Errors: those of FindSession.
func (s *Service) FindBans(
	ctx context.Context, q session.CookieQuery, history []session.HistoryEvent, nowMS int64,
) (bans []session.KeyBan, _ error) {
	l, release, err := s.startLookup(ctx, q, nowMS)
	if err != nil {
		return nil, err
	}
	defer release()
	users := []string{""}
	for _, e := range history {
		if len(users) <= maxBannedUsers && !slices.Contains(users, e.User) {
			users = append(users, e.User)
		}
	}
	for _, user := range users {
		if expiryMS := s.fsm.BanExpiry(q.Application, l.names, user); expiryMS > nowMS {
			bans = append(bans, session.KeyBan{User: user, TTL: l.timeUntil(expiryMS)})
		}
	}
	return bans, nil
}

// startLookup takes an expensive slot, which the caller must release unless there is an error.
func (s *Service) startLookup(
	ctx context.Context, q session.CookieQuery, nowMS int64,
) (l *sessionLookup, release func(), err error) {
	if len(q.Cookie) > session.MaxCookieBytes {
		return nil, nil, errTooManyCookies()
	}
	settings := s.fsm.AppSettings(q.Application)
	if settings == nil {
		return nil, nil, contract.ErrNoSuchApplication()
	}
	classifier, err := s.classifierOf(settings)
	if err != nil {
		return nil, nil, err
	}
	if release, err = s.expensiveSlots.commands.Acquire(ctx, lookupFlow); err != nil {
		return nil, nil, err
	}
	l = &sessionLookup{
		sessionKeyClassifier: classifier, fsm: s.fsm, ids: profile.CookieIDs(q.Cookie), nowMS: nowMS,
		budget: payload.NewBudget(ctx, profile.MaxDecodeBytes),
	}
	if l.names, err = l.possibleNames(); err != nil {
		release()
		return nil, nil, err
	}
	return l, release, nil
}

func errTooManyCookies() error {
	return session.TooLarge("cookie", "is too long, or has too many possible ids; give only the session's cookie")
}

func errNoSessionID() error {
	return session.Invalid("cookie", "contains no id that fits the application's session patterns. "+
		"If the cookie is encrypted, give the id or the name of the key")
}

func (l *sessionLookup) run() (found session.SessionLookup, _ error) {
	names := l.names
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

// possibleNames returns the distinct names of the session keys that the cookie may stand for. If they are too many,
// as for a header with several long cookies, it keeps those with a prefix that the application uses.
func (l *sessionLookup) possibleNames() (names []string, _ error) {
	if len(l.ids) > maxCookieIDs {
		return nil, errTooManyCookies()
	}
	prefixes := l.prefixesInUse()
	for _, id := range l.ids {
		names = append(names, l.SessionKeyNames(id, prefixes)...)
		if _, isName := l.MatchSessionKey(id); isName {
			names = append(names, id)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > session.MaxKeyFingerprints && len(prefixes) > 0 {
		names = slices.DeleteFunc(names, func(name string) bool {
			prefix, _ := l.MatchSessionKey(name)
			return !slices.Contains(prefixes, prefix)
		})
	}
	if len(names) > session.MaxKeyFingerprints {
		return nil, errTooManyCookies()
	}
	return names, nil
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
	if k.EffectiveExpireAt != 0 {
		described.TTL = l.timeUntil(k.EffectiveExpireAt)
	}
	if k.IsSession {
		prefix, _ := l.MatchSessionKey(k.Name)
		secrets := append([]string{k.Name[len(prefix):]}, slices.DeleteFunc(slices.Clone(l.ids), isTooShortForID)...)
		described.Fields = l.FieldNames(profile.ContentFromValue(k.Value).WithBudget(l.budget), secrets)
	}
	return described
}

// timeUntil rounds up to whole seconds, at least one.
func (l *sessionLookup) timeUntil(expiryMS int64) time.Duration {
	return time.Duration(max(expiryMS-l.nowMS+999, 1000)/1000) * time.Second
}

// isTooShortForID excludes the other parts of a header, such as the value of "theme=dark".
func isTooShortForID(text string) bool { return len(text) < 16 }
