// Package profile describes how frameworks store sessions in Redis: which keys are sessions, and which user owns each.
// A profile is a YAML file; docs/profiles.md is the reference. The package does no I/O and keeps no state.
package profile

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/hydrastore/hydrastore/session"
)

// MaxSourceBytes bounds the text of a profile.
const MaxSourceBytes = 8 << 10

// Profile describes the sessions of one framework. Callers must not modify it.
type Profile struct {
	Name, Title string
	// FreshIDs: the framework never stores a new session under the id of a deleted one.
	FreshIDs bool
	// LoginChangesID: every login gives the session a new id.
	LoginChangesID bool
	// OwnConnection: a connection serves one request at a time, as in PHP.
	OwnConnection bool
	// SavesOncePerRead: each request reads the session once and saves it at most once, usually also when it is unchanged.
	SavesOncePerRead bool
	// Opaque: the values are encrypted or in an unsupported format, so every session is Unreadable.
	Opaque bool
	// NeedsUserField: each application chooses where it stores the user, so Options.UserField must name the path.
	NeedsUserField bool
	// Untested: the profile was written from the framework's source, and no test runs the framework.
	Untested bool
	// Caveats describe cases in which a revocation does not log the user out, and how to fix that in the framework. Each
	// is one sentence.
	Caveats []string

	source            string
	file              profileYAML
	distinctive, keys keyPatterns // keys includes distinctive
	rules             *sessionParsingRules
}

// profileYAML is the YAML form of a profile.
type profileYAML struct {
	Name             string              `yaml:"name"`
	Title            string              `yaml:"title"`
	Keys             []string            `yaml:"keys"`
	AmbiguousKeys    []string            `yaml:"ambiguous_keys"`
	Type             string              `yaml:"type"`
	Encodings        []string            `yaml:"encodings"`
	Nested           map[string][]string `yaml:"nested"`
	Opaque           bool                `yaml:"opaque"`
	User             []string            `yaml:"user"`
	Anonymous        []string            `yaml:"anonymous"`
	LoggedOut        []string            `yaml:"logged_out"`
	Markers          []string            `yaml:"markers"`
	Timestamps       []string            `yaml:"timestamps"`
	Detect           string              `yaml:"detect"`
	FreshIDs         bool                `yaml:"fresh_ids"`
	LoginChangesID   bool                `yaml:"login_changes_id"`
	OwnConnection    bool                `yaml:"own_connection"`
	SavesOncePerRead bool                `yaml:"saves_once_per_read"`
	Untested         bool                `yaml:"untested"`
	Caveats          []string            `yaml:"caveats"`
}

// Values of file.Detect.
const detectUser, detectMarkers, detectFallback, detectNever = "user", "markers", "fallback", "never"

// SourceText returns the text that the profile was parsed from.
func (p *Profile) SourceText() string { return p.source }

// Warnings returns the sentences that an operator should read before relying on a revocation.
func (p *Profile) Warnings() []string {
	if !p.Untested {
		return p.Caveats
	}
	return append(slices.Clip(p.Caveats),
		"The profile "+p.Name+" is not tested against its framework; check that a revocation logs a user out.")
}

// Parse parses a profile. The error is a *session.Error with CodeInvalid for the field "profile".
func Parse(source string) (*Profile, error) {
	p, err := parse(source)
	if err != nil {
		return nil, session.Invalid("profile", "is invalid: %v", err)
	}
	return p, nil
}

func parse(source string) (*Profile, error) {
	if len(source) > MaxSourceBytes || !utf8.ValidString(source) {
		return nil, fmt.Errorf("it must be UTF-8 of at most %d bytes", MaxSourceBytes)
	}
	f := profileYAML{Type: "string", Detect: detectUser, Anonymous: []string{"0"}}
	decoder := yaml.NewDecoder(strings.NewReader(source))
	decoder.KnownFields(true)
	if err := decoder.Decode(&f); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if !errors.Is(decoder.Decode(&yaml.Node{}), io.EOF) {
		return nil, errors.New("it must be one YAML document")
	}
	if err := f.validate(); err != nil {
		return nil, err
	}
	p := &Profile{
		Name: f.Name, Title: cmp.Or(f.Title, f.Name), Caveats: f.Caveats, source: source, file: f,
		FreshIDs: f.FreshIDs, OwnConnection: f.OwnConnection, SavesOncePerRead: f.SavesOncePerRead,
		LoginChangesID: f.LoginChangesID, Untested: f.Untested,
		Opaque: f.Opaque, NeedsUserField: !f.Opaque && len(f.User) == 0,
	}
	var err error
	if p.keys, err = parseAll(slices.Concat(f.Keys, f.AmbiguousKeys), parsePattern); err != nil {
		return nil, err
	}
	p.distinctive = slices.DeleteFunc(slices.Clone(p.keys[:len(f.Keys)]),
		func(p keyPattern) bool { return p.prefix == "" })
	p.rules, err = newSessionParsingRules(p, f.User)
	return p, err
}

var nameSyntax = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,63}$`)

func (y *profileYAML) validate() error {
	switch {
	case !nameSyntax.MatchString(y.Name):
		return errors.New("name must be 1 to 64 lower-case letters, digits, - and _")
	case strings.ContainsFunc(y.Title+strings.Join(y.Caveats, ""), unicode.IsControl):
		return errors.New("title and caveats must be single lines")
	case !slices.Contains([]string{detectUser, detectMarkers, detectFallback, detectNever}, y.Detect):
		return errors.New("detect must be user, markers, fallback or never")
	case len(y.Keys)+len(y.AmbiguousKeys) == 0 && y.Detect != detectFallback:
		return errors.New("keys is required")
	case y.Type != "string" && y.Type != "hash":
		return errors.New("type must be string or hash")
	case (y.Type == "string") != (len(y.Encodings) > 0):
		return errors.New("a string requires encodings; a hash declares those of its fields in nested")
	case y.Opaque && len(y.User) > 0:
		return errors.New("opaque and user exclude each other")
	}
	return nil
}

func parseAll[T any](texts []string, parse func(string) (T, error)) ([]T, error) {
	all := make([]T, len(texts))
	for i, text := range texts {
		var err error
		if all[i], err = parse(text); err != nil {
			return nil, fmt.Errorf("%.128q %w", text, err)
		}
	}
	return all, nil
}

//go:embed builtin/*.yaml
var builtinFiles embed.FS

type builtinCatalog struct {
	profiles          []*Profile
	distinctive, keys keyPatterns // of all profiles
}

var builtin = sync.OnceValue(func() (c builtinCatalog) {
	entries, _ := builtinFiles.ReadDir("builtin")
	for _, entry := range entries {
		source, _ := builtinFiles.ReadFile("builtin/" + entry.Name())
		p, err := parse(string(source))
		if err != nil {
			panic(fmt.Sprintf("built-in profile %s: %v", entry.Name(), err))
		}
		c = builtinCatalog{append(c.profiles, p), c.distinctive.union(p.distinctive), c.keys.union(p.keys)}
	}
	slices.SortFunc(c.profiles, func(a, b *Profile) int { return strings.Compare(a.Name, b.Name) })
	return c
})

// BuiltinProfiles returns the built-in profiles, sorted by name.
func BuiltinProfiles() []*Profile { return slices.Clone(builtin().profiles) }

// Lookup returns a built-in profile, or nil.
func Lookup(name string) *Profile {
	for _, p := range builtin().profiles {
		if p.Name == name {
			return p
		}
	}
	return nil
}
