package profile

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/profile/payload"
	"github.com/hydrastore/hydrastore/session"
)

// None is the Options.UserField value that disables parsing of an application's session values.
const None = "none"

// Options are an application's settings. All are optional.
type Options struct {
	Framework string   // name of a built-in profile; if Source is set, empty or the name declared there
	Source    string   // the text of the application's own profile
	UserField string   // path of the user id in a session value, overriding the profile's; or None
	Patterns  []string // session key patterns, in addition to those of the profile
}

// SessionOwnerKind classifies what a session's value reveals about its user.
type SessionOwnerKind uint8

const (
	Unchanged  SessionOwnerKind = iota // a write to a hash that does not affect the user field
	Anonymous                          // no user is logged in
	User                               // Owner.ID is logged in
	Unreadable                         // the user cannot be read from the value; the session keeps its owner
)

// SessionOwner is the user of a session.
type SessionOwner struct {
	Kind SessionOwnerKind
	ID   string // user id, set only for kind User: non-empty, arbitrary bytes; numbers in decimal
}

// SessionKeyClassifier decides which of an application's Redis keys are sessions and which user owns each. It is
// immutable and safe for concurrent use.
type SessionKeyClassifier struct {
	profile   *Profile
	rules     *sessionParsingRules // nil if values are not parsed
	own, keys keyPatterns
	userField string

	candidates []*sessionParsingRules // for detection
}

// New returns a classifier. The error is a *session.Error with CodeInvalid for the field "framework", "profile",
// "user_field" or "session_patterns".
func New(o Options) (*SessionKeyClassifier, error) {
	p, err := o.resolveProfile()
	if err != nil {
		return nil, err
	}
	c := &SessionKeyClassifier{profile: p, userField: o.UserField}
	if c.own, err = parseAll(o.Patterns, parsePattern); err != nil {
		return nil, session.Invalid("session_patterns", "%v", err)
	}
	if p != nil {
		c.keys = p.keys
	}
	if p == nil || p.file.Detect == detectFallback {
		c.keys = c.keys.union(builtin().distinctive)
	}
	c.keys = c.keys.union(c.own)
	if err := c.initParsingRules(); err != nil {
		return nil, session.Invalid("user_field", "%v", err)
	}
	return c, nil
}

func (o Options) resolveProfile() (*Profile, error) {
	if o.Source != "" {
		p, err := Parse(o.Source)
		if err == nil && o.Framework != "" && o.Framework != p.Name {
			return nil, session.Invalid("framework", "cannot be combined with a profile of another name")
		}
		return p, err
	}
	if p := Lookup(o.Framework); p != nil || o.Framework == "" {
		return p, nil
	}
	var names []string
	for _, p := range builtin().profiles {
		names = append(names, p.Name)
	}
	return nil, session.Invalid("framework", "must be one of %s", strings.Join(names, ", "))
}

func (c *SessionKeyClassifier) initParsingRules() (err error) {
	if c.userField == None {
		return nil
	}
	if c.profile != nil {
		c.rules, err = c.parsingRulesFor(c.profile)
		return err
	}
	for _, p := range builtin().profiles {
		r, err := c.parsingRulesFor(p)
		if err != nil {
			return err
		}
		byUserField := p.file.Detect != detectNever && len(r.user) > 0
		if p.file.Detect == detectMarkers || byUserField {
			c.candidates = append(c.candidates, r)
		}
	}
	return nil
}

func (c *SessionKeyClassifier) parsingRulesFor(p *Profile) (*sessionParsingRules, error) {
	if c.userField == "" {
		return p.rules, nil
	}
	return newSessionParsingRules(p, []string{c.userField})
}

// Profile returns the profile that the options chose, or nil.
func (c *SessionKeyClassifier) Profile() *Profile { return c.profile }

// MatchSessionKey reports whether a key is a session key. prefix is the part of its name before the id, which is no
// secret. Without a profile, the application's patterns and the distinctive ones of all built-in profiles apply.
func (c *SessionKeyClassifier) MatchSessionKey(name string) (prefix string, isSession bool) {
	return c.keys.match(name)
}

// ExtractOwner parses the value of a session key and returns the user that it names. Without a framework profile, the
// result is Anonymous.
func (c *SessionKeyClassifier) ExtractOwner(content RedisKeyContent) SessionOwner {
	if c.rules == nil {
		return SessionOwner{Kind: Anonymous}
	}
	content = content.withDefaultBudget()
	d, ok := c.rules.decodeContent(content)
	if !ok {
		return SessionOwner{Kind: Unreadable}
	}
	owner := d.owner()
	if content.budget.Exhausted() {
		return SessionOwner{Kind: Unreadable}
	}
	return owner
}

// MayDetectProfile reports whether DetectProfile may parse the content of a key.
func (c *SessionKeyClassifier) MayDetectProfile(name string) bool {
	if c.candidates == nil {
		return false
	}
	if _, ok := builtin().keys.match(name); ok {
		return true
	}
	_, ok := c.own.match(name)
	return ok
}

// DetectProfile returns the built-in profile of the framework that wrote a key. It returns nil if the framework is
// uncertain, the classifier already has a profile, or Options.UserField is None. It parses the content only if the name
// matches a profile.
func (c *SessionKeyClassifier) DetectProfile(name string, content RedisKeyContent) (best *Profile) {
	matches := func(all keyPatterns) bool {
		_, ok := all.match(name)
		return ok
	}
	if !c.MayDetectProfile(name) {
		return nil
	}
	content = content.withDefaultBudget()
	var top int
	for _, r := range c.candidates {
		switch rank := c.profileMatchScore(r, matches); {
		case rank == 0 || rank < top || !r.matchesContent(content):
		case rank == top:
			best = nil
		default:
			best, top = r.profile, rank
		}
	}
	if content.budget.Exhausted() {
		return nil
	}
	return best
}

// profileMatchScore scores how closely the candidate profile r matches a key, or returns 0 if the key's name rules it
// out. The number of markers (fields that identify the framework) has the most weight.
func (c *SessionKeyClassifier) profileMatchScore(r *sessionParsingRules, matches func(keyPatterns) bool) int {
	// The content identifies a framework only through marker fields or the profile's own user id path. Otherwise the key
	// name must be distinctive.
	byOwnUserPath := c.userField == "" && r.profile.file.Detect == detectUser
	byContent := len(r.markers) > 0 || byOwnUserPath
	switch {
	case r.profile.file.Detect == detectFallback && matches(c.keys):
		return 1
	case matches(r.profile.distinctive), byContent && matches(r.profile.keys):
		return 3 + 2*len(r.markers)
	case byContent && matches(c.own) && !r.isWholeValueUserID():
		return 2 + 2*len(r.markers)
	}
	return 0
}

// isWholeValueUserID reports whether the whole value is the user's id, in which case any content would match the
// profile.
func (r *sessionParsingRules) isWholeValueUserID() bool {
	return len(r.user) > 0 && len(r.user[0]) == 0
}

func (r *sessionParsingRules) matchesContent(content RedisKeyContent) bool {
	d, ok := r.decodeContent(content)
	if !ok || payload.IsEmpty(d.root) || slices.ContainsFunc(r.markers,
		func(c fieldPathCondition) bool { return !d.satisfies(c) }) {
		return false
	}
	return r.profile.file.Detect == detectMarkers || d.owner().Kind == User
}
