package profile

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/internal/profile/payload"
	"github.com/hydrastore/hydrastore/session"
)

// None is the Options.UserField of an application whose values are never parsed.
const None = "none"

// Options are an application's settings. All are optional.
type Options struct {
	Framework string   // the name of a built-in profile; with Source, empty or the name in it
	Source    string   // the text of the application's own profile
	UserField string   // a path that replaces those of the profile, or None
	Patterns  []string // of session keys, in addition to those of the profile
}

// OwnerKind is the result of parsing a session.
type OwnerKind uint8

const (
	Unchanged  OwnerKind = iota // a write to a hash that does not concern the user
	Anonymous                   // no user is logged in
	User                        // Owner.ID is logged in
	Unreadable                  // the value does not tell; the session keeps its owner
)

// SessionOwner is the user of a session.
type SessionOwner struct {
	Kind OwnerKind
	ID   string // only for User: not empty, of any length and any bytes; a number is in decimal
}

// Classifier applies an application's settings to its keys. It is immutable and safe for concurrent use.
type Classifier struct {
	profile   *Profile
	rules     *parsingRules // nil if values are not parsed
	own, keys keyPatterns
	userField string

	candidates []*parsingRules // for detection
}

// New returns a classifier. The error is a *session.Error with CodeInvalid for the field "framework", "profile",
// "user_field" or "session_patterns".
func New(o Options) (*Classifier, error) {
	p, err := o.resolveProfile()
	if err != nil {
		return nil, err
	}
	c := &Classifier{profile: p, userField: o.UserField}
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
	if err := c.addRules(); err != nil {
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

func (c *Classifier) addRules() (err error) {
	if c.userField == None {
		return nil
	}
	if c.profile != nil {
		c.rules, err = c.rulesFor(c.profile)
		return err
	}
	for _, p := range builtin().profiles {
		r, err := c.rulesFor(p)
		if err != nil {
			return err
		}
		if p.file.Detect == detectMarkers || p.file.Detect != detectNever && len(r.user) > 0 {
			c.candidates = append(c.candidates, r)
		}
	}
	return nil
}

func (c *Classifier) rulesFor(p *Profile) (*parsingRules, error) {
	if c.userField == "" {
		return p.rules, nil
	}
	return newRules(p, []string{c.userField})
}

// Profile returns the profile that the options chose, or nil.
func (c *Classifier) Profile() *Profile { return c.profile }

// MatchSessionKey reports whether a key is a session key. prefix is the part of its name before the id, which is no
// secret. Without a profile, the application's patterns and the distinctive ones of all built-in profiles apply.
func (c *Classifier) MatchSessionKey(name string) (prefix string, isSession bool) {
	return c.keys.match(name)
}

// ExtractOwner returns the user according to the content of a session key. Without a profile, that is Anonymous.
func (c *Classifier) ExtractOwner(content KeyContent) SessionOwner {
	if c.rules == nil {
		return SessionOwner{Kind: Anonymous}
	}
	if d, ok := c.rules.decodeContent(content); ok {
		return d.owner()
	}
	return SessionOwner{Kind: Unreadable}
}

// DetectProfile returns the built-in profile of the framework that wrote a key. It returns nil in doubt, if the
// classifier has a profile, and for None. It parses the content only if the name fits a profile.
func (c *Classifier) DetectProfile(name string, content KeyContent) *Profile {
	return c.bestProfile(content, func(all keyPatterns) bool {
		_, ok := all.match(name)
		return ok
	})
}

// DetectProfileByPrefix is Detect for a session key of which only the prefix from Match is known.
func (c *Classifier) DetectProfileByPrefix(prefix string, content KeyContent) *Profile {
	return c.bestProfile(content, func(all keyPatterns) bool { return all.matchesPrefix(prefix) })
}

func (c *Classifier) bestProfile(content KeyContent, matches func(keyPatterns) bool) (best *Profile) {
	if c.candidates == nil || !matches(builtin().keys) && !matches(c.own) {
		return nil
	}
	var top int
	for _, r := range c.candidates {
		switch rank := c.matchSpecificity(r, matches); {
		case rank == 0 || rank < top || !r.matchesContent(content):
		case rank == top:
			best = nil
		default:
			best, top = r.profile, rank
		}
	}
	return best
}

// matchSpecificity returns how specific a candidate is for a key, or 0 if the key rules it out. Markers count most.
func (c *Classifier) matchSpecificity(r *parsingRules, matches func(keyPatterns) bool) int {
	// Without markers or its own path of the user, only a distinctive name identifies a framework.
	byContent := len(r.markers) > 0 || c.userField == "" && r.profile.file.Detect == detectUser
	switch {
	case r.profile.file.Detect == detectFallback && matches(c.keys):
		return 1
	case matches(r.profile.distinctive), byContent && matches(r.profile.keys):
		return 3 + 2*len(r.markers)
	case byContent && matches(c.own) && !r.isValueUserID():
		return 2 + 2*len(r.markers)
	}
	return 0
}

// isValueUserID reports whether the value itself is the user's id, so that any content would be recognised.
func (r *parsingRules) isValueUserID() bool { return len(r.user) > 0 && len(r.user[0]) == 0 }

func (r *parsingRules) matchesContent(content KeyContent) bool {
	d, ok := r.decodeContent(content)
	if !ok || payload.IsEmpty(d.root) || slices.ContainsFunc(r.markers,
		func(c pathCondition) bool { return !d.satisfies(c) }) {
		return false
	}
	return r.profile.file.Detect == detectMarkers || d.owner().Kind == User
}
