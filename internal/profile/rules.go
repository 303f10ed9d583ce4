package profile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
)

// sessionParsingRules holds the parsed paths and encodings of a profile. If the application sets its own path to the
// user id (Options.UserField), that path is used.
type sessionParsingRules struct {
	profile            *Profile
	encoding           payload.DecoderChains
	nested             []payload.Path // paths to members that are themselves serialized; the last step holds the encoding
	user, timestamps   []payload.Path
	markers, loggedOut []fieldPathCondition
	filter             *payload.MemberFilter
}

// fieldPathCondition holds if a path exists and, unless glob is empty, has a value that matches.
type fieldPathCondition struct {
	path payload.Path
	glob string
}

// idFields lists the member names to try for the user id when the user path selects a container rather than a scalar.
var idFields = payload.Path{{Names: []string{"id", "_id", "ID", "userId", "user_id", "sub", "username", "email"}}}

func newSessionParsingRules(p *Profile, userPaths []string) (r *sessionParsingRules, err error) {
	r = &sessionParsingRules{profile: p}
	if r.encoding, err = payload.ParseDecoderChains(p.file.Encodings); err != nil {
		return nil, err
	}
	if r.nested, err = parseAll(slices.Sorted(maps.Keys(p.file.Nested)), r.parseEncodedFieldPath); err != nil {
		return nil, err
	}
	if r.user, err = parseAll(userPaths, r.parsePath); err != nil {
		return nil, err
	}
	if r.timestamps, err = parseAll(p.file.Timestamps, r.parsePath); err != nil {
		return nil, err
	}
	conditions, err := parseAll(slices.Concat(p.file.Markers, p.file.LoggedOut), r.parseCondition)
	if err != nil {
		return nil, err
	}
	r.markers, r.loggedOut = conditions[:len(p.file.Markers)], conditions[len(p.file.Markers):]
	paths := slices.Concat([]payload.Path{idFields}, r.user, r.timestamps)
	for _, c := range conditions {
		paths = append(paths, c.path)
	}
	r.filter = payload.NewMemberFilter(paths...)
	return r, nil
}

func (r *sessionParsingRules) parseEncodedFieldPath(text string) (payload.Path, error) {
	path, err := payload.ParsePath(text)
	if len(path) == 0 {
		return nil, cmp.Or(err, errors.New("must name a field"))
	}
	if path[len(path)-1].Encoding, err = payload.ParseDecoderChains(r.profile.file.Nested[text]); err != nil {
		return nil, fmt.Errorf("in nested: %w", err)
	}
	return path, nil
}

// parsePath parses a path and gives its steps the encodings that the profile declares for them.
func (r *sessionParsingRules) parsePath(text string) (payload.Path, error) {
	path, err := payload.ParsePath(text)
	encoded := path
	if r.profile.file.Detect == detectFallback && len(path) > 0 {
		encoded = path[:len(path)-1] // unknown framework: treat a field as encoded only if the path goes into it
	}
	covers := func(a, b payload.PathStep) bool { return slices.ContainsFunc(b.Names, a.Matches) }
	for _, nested := range r.nested {
		if n := len(nested); n <= len(encoded) && slices.EqualFunc(nested, encoded[:n], covers) {
			encoded[n-1].Encoding = nested[n-1].Encoding
		}
	}
	return path, err
}

func (r *sessionParsingRules) parseCondition(text string) (c fieldPathCondition, err error) {
	text, c.glob, _ = strings.Cut(text, "=")
	c.path, err = r.parsePath(text)
	return c, err
}

// decodedSession is a session value decoded according to a profile's sessionParsingRules.
type decodedSession struct {
	*sessionParsingRules
	content RedisKeyContent
	reader  *payload.Reader
	root    any
}

// decodeContent reports false if the content does not have the profile's type and encoding. The content must have a
// budget.
func (r *sessionParsingRules) decodeContent(content RedisKeyContent) (decodedSession, bool) {
	if content.kind.String() != r.profile.file.Type {
		return decodedSession{}, false
	}
	d := decodedSession{sessionParsingRules: r, content: content, reader: payload.NewReader(r.filter, content.budget)}
	if content.kind == keyspace.TypeHash {
		d.root = d.reader.DecodeHash(content.fields())
	} else {
		d.root = d.reader.DecodeString(content.text, r.encoding)
	}
	return d, d.root != payload.UnreadableValue{}
}

func (d decodedSession) satisfies(c fieldPathCondition) bool {
	return slices.ContainsFunc(d.reader.Find(d.root, c.path), func(value any) bool {
		if b, ok := value.(bool); ok {
			value = strconv.FormatBool(b)
		}
		if c.glob == "" && value != (payload.UnreadableValue{}) {
			return true
		}
		text, ok := value.(string)
		return ok && d.content.budget.Match(c.glob, text)
	})
}

func (d decodedSession) owner() SessionOwner {
	switch {
	case d.profile.Opaque:
		return SessionOwner{Kind: Unreadable}
	case slices.ContainsFunc(d.loggedOut, d.satisfies):
		return SessionOwner{Kind: Anonymous}
	case d.content.isPartialHashWrite() && !slices.ContainsFunc(d.user, d.modifiesRootFieldOf):
		return SessionOwner{Kind: Unchanged}
	}
	result := SessionOwner{Kind: Anonymous}
	for _, path := range d.user {
		if len(path) > 0 && !payload.IsContainer(d.root) && !payload.IsEmpty(d.root) {
			result.Kind = Unreadable
		}
		for _, value := range d.reader.Find(d.root, path) {
			switch owner := d.ownerFromUserField(value); owner.Kind {
			case User:
				return owner
			case Unreadable:
				result = owner
			}
		}
	}
	return result
}

// modifiesRootFieldOf reports whether a partial write sets or deletes the field at which a path starts.
func (d decodedSession) modifiesRootFieldOf(path payload.Path) bool {
	if len(path) == 0 {
		return false
	}
	isRootField := func(name string) bool { return d.reader.Matches(path[0], name) }
	return slices.ContainsFunc(d.content.deleted, isRootField) || len(d.reader.Find(d.root, path[:1])) > 0
}

func (d decodedSession) ownerFromUserField(value any) SessionOwner {
	if payload.IsContainer(value) {
		// If an id field is present but unreadable, try the next one. The session is anonymous if all id fields are null.
		for _, field := range slices.Backward(d.reader.Find(value, idFields)) {
			_, found := value.(string)
			if id, _ := field.(string); id != "" || !found {
				value = field
			}
		}
	}
	switch id, ok := value.(string); {
	case payload.IsEmpty(value), ok && slices.Contains(d.profile.file.Anonymous, id):
		return SessionOwner{Kind: Anonymous}
	case ok:
		return SessionOwner{Kind: User, ID: d.content.budget.Clone(id)}
	}
	return SessionOwner{Kind: Unreadable}
}
