package survey

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
	"github.com/hydrastore/hydrastore/session"
)

// Words in the names of keys.
var (
	sessionWord = regexp.MustCompile(`sess|^(?:sid|ssn)$`)
	loginWord   = regexp.MustCompile(`^(?:auth.*|login|tokens?|tickets?|sso)$`)
	otherWord   = regexp.MustCompile(`^(?:jobs?|tasks?|queues?|locks?|results?|orders?|carts?|messages?)$`)
	// A one-time secret names a user, but is no login.
	oneTimeWord = regexp.MustCompile(`^(?:reset|verif.*|invit.*|confirm.*|csrf|otp|codes?)$`)
)

// How surely the keys of a shape are sessions.
const (
	byTTL = 1 + iota
	byLoginWord
	byBuiltinProfile
	bySessionWord
)

// sessionRank returns how surely the keys of a shape are sessions, or 0 if they are probably something else. A field
// with a user is not enough: orders and jobs have one too, and a revocation would delete them.
func (h *shape) sessionRank() int {
	words := h.prefix + " " + h.suffix
	ranked := h.rankedFindings()
	switch {
	case h.glob != "" || hasWord(words, oneTimeWord):
		return 0
	case hasWord(words, sessionWord):
		return bySessionWord
	case len(ranked) == 0:
		return 0
	case ranked[0].framework != "":
		return byBuiltinProfile
	case hasWord(words, loginWord):
		return byLoginWord
	case h.withoutTTL == 0 && !hasWord(words, otherWord) && ranked[0].rank > rankWholeValue:
		return byTTL
	}
	return 0
}

// maxVerifications bounds the findings for which settings are compiled and tried.
const maxVerifications = 8

// propose returns the settings for the most likely finding that works, or nil.
func (s *Survey) propose(shapes []*shape) *session.ProfileProposal {
	type candidate struct {
		*finding
		shape       *shape
		sessionRank int
	}
	var candidates []candidate
	// Next to keys that are named as sessions, other keys with a TTL and a user are a cache.
	minRank := byTTL
	if slices.ContainsFunc(shapes, func(h *shape) bool { return h.sessionRank() == bySessionWord }) {
		minRank = byLoginWord
	}
	for _, h := range shapes {
		rank := h.sessionRank()
		for _, found := range h.rankedFindings() {
			if rank >= minRank {
				candidates = append(candidates, candidate{found, h, rank})
			}
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int {
		return cmp.Or(b.sessionRank-a.sessionRank, compareFindings(a.finding, b.finding))
	})
	for _, c := range candidates[:min(len(candidates), maxVerifications)] {
		for _, o := range s.settingsFor(c.shape, c.finding) {
			if verify(o, c.shape, c.finding) {
				return &session.ProfileProposal{
					Pattern: c.shape.pattern(), Framework: o.Framework, Profile: o.Source, UserField: o.UserField,
					SessionPatterns: o.Patterns,
				}
			}
		}
	}
	return nil
}

// settingsFor returns the settings that may read a finding, the best first. The profile of a framework is better than
// one of the encoding, because it also says how the framework treats ids.
func (s *Survey) settingsFor(h *shape, found *finding) (all []profile.Options) {
	patterns := s.options.Patterns
	if !slices.Contains(patterns, h.pattern()) {
		patterns = append(slices.Clip(patterns), h.pattern())
	}
	framework := found.framework
	if framework == "" {
		framework = detectFramework(profile.Options{UserField: found.path, Patterns: patterns}, found.example)
	}
	if framework != "" {
		if matchesOwnKeys(framework, found.example.name) {
			patterns = s.options.Patterns
		}
		all = append(all, profile.Options{Framework: framework, UserField: found.path, Patterns: patterns})
	}
	if found.path != "" {
		all = append(all, profile.Options{Source: h.customProfile(found), Patterns: s.options.Patterns})
	}
	return all
}

func detectFramework(o profile.Options, e example) string {
	c, err := profile.New(o)
	if err != nil {
		return ""
	}
	if p := c.DetectProfile(e.name, boundedContent(e)); p != nil {
		return p.Name
	}
	return ""
}

// matchesOwnKeys reports whether a built-in profile takes a key for a session without a further pattern.
func matchesOwnKeys(framework, name string) bool {
	c, _ := profile.New(profile.Options{Framework: framework}) // a built-in profile is valid
	_, isSession := c.MatchSessionKey(name)
	return isSession
}

func boundedContent(e example) profile.RedisKeyContent {
	return profile.ContentFromValue(e.value).WithBudget(payload.NewBudget(context.Background(), valueBudget))
}

// verify reports whether settings find the user of a finding's example, and can read the other encodings of the shape.
func verify(o profile.Options, h *shape, found *finding) bool {
	c, err := profile.New(o)
	if err != nil {
		return false
	}
	for f, e := range h.examples {
		if o.Source == "" && found.path != "" && f != found.format &&
			c.ExtractOwner(boundedContent(e)).Kind == profile.Unreadable {
			return false
		}
	}
	_, isSession := c.MatchSessionKey(found.example.name)
	owner := c.ExtractOwner(boundedContent(found.example))
	return isSession && owner == profile.SessionOwner{Kind: profile.User, ID: found.user}
}

// customProfile returns a profile for a finding, as one line of YAML.
func (h *shape) customProfile(found *finding) string {
	fields := []string{"name: custom", "keys: " + yamlList(h.pattern())}
	if found.format.kind == keyspace.TypeHash {
		fields = append(fields, "type: hash")
	} else {
		encodings := []string{cmp.Or(found.format.encoding, "text")}
		for _, f := range slices.SortedFunc(maps.Keys(h.examples), compareFormats) {
			if f != found.format {
				encodings = append(encodings, f.encoding)
			}
		}
		fields = append(fields, "encodings: "+yamlList(encodings...))
	}
	var nested []string
	for _, path := range slices.Sorted(maps.Keys(found.nested)) {
		nested = append(nested, strconv.Quote(path)+": "+yamlList(found.nested[path]...))
	}
	if len(nested) > 0 {
		fields = append(fields, "nested: {"+strings.Join(nested, ", ")+"}")
	}
	caveats := profile.Lookup("json").Caveats // of every profile that does not know its framework
	return fmt.Sprintf("{%s, user: %s, caveats: %s}", strings.Join(fields, ", "), yamlList(found.path),
		yamlList(caveats...))
}

// yamlList formats printable ASCII strings, which Go and YAML quote alike.
func yamlList(items ...string) string {
	quoted := make([]string, len(items))
	for i, item := range items {
		quoted[i] = strconv.Quote(item)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
