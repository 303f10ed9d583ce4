package config

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api"
	"github.com/hydrastore/hydrastore/internal/auth"
	"github.com/hydrastore/hydrastore/node"
	"github.com/hydrastore/hydrastore/session"
)

// Input lists the sources of settings. Flags override the environment, which overrides the file.
type Input struct {
	File    string            // path of the YAML file; "" = none
	Environ []string          // as os.Environ returns it
	Flags   map[string]string // the flags that were given, by the setting's key or alias
	Dev     bool              // use the defaults of `hydrastore dev`
	// Hostname returns the default of node.name. Default: os.Hostname.
	Hostname func() (string, error)
}

// Load reads, merges and validates the settings. It reads the files that they name and writes nothing. The error is a
// Problems.
func Load(in Input) (Config, error) {
	l := newLoader(in)
	for _, step := range []func(){l.read, l.parse, l.validate} {
		if step(); len(l.problems) > 0 { // the next step would report follow-up errors
			return Config{}, l.problems.sorted()
		}
	}
	return l.config, nil
}

// loader holds the state of one Load. Each step collects all its problems, so that the operator can fix them at once.
type loader struct {
	in       Input
	settings []Setting        // bound to the fields below
	names    []string         // all keys and aliases
	given    map[string]entry // by key or alias; also has the lines of the fields of policies
	parsed   map[string]any   // by key, including defaults
	problems Problems

	config Config

	// Targets of the settings that validate moves into config.
	peerTLS             node.PeerTLS
	storage             storageInput
	authenticators      []string
	openldap, microsoft auth.DirectoryConfig
}

// entry is a value that the operator gave.
type entry struct {
	name   string // the key or alias that was used
	raw    any    // nil = a key without a value in the file
	source Source
}

func newLoader(in Input) *loader {
	clientTLS := func() *tls.Config { return &tls.Config{MinVersion: tls.VersionTLS12} }
	l := &loader{
		in: in, given: map[string]entry{}, parsed: map[string]any{},
		config:    Config{Config: node.DefaultConfig(), API: API{Config: api.DefaultConfig()}},
		storage:   storageInput{tls: clientTLS()},
		openldap:  auth.DirectoryConfig{Kind: auth.OpenLDAP, TLS: clientTLS()},
		microsoft: auth.DirectoryConfig{Kind: auth.Microsoft, TLS: clientTLS()},
	}
	l.config.Policies, l.config.Hashing.Params, l.config.OIDC.TLS = nil, auth.DefaultParams(), clientTLS()
	l.settings = l.declare()
	for _, s := range l.settings {
		l.names = append(l.names, s.names()...)
	}
	return l
}

// isGiven reports whether the operator gave the setting, with any value.
func (l *loader) isGiven(key string) bool {
	_, given := l.given[key]
	return given
}

// isSet reports whether the setting has a value other than false, 0, "" or the empty list.
func (l *loader) isSet(key string) bool {
	v := reflect.ValueOf(l.parsed[key])
	return v.IsValid() && !v.IsZero() && (v.Kind() != reflect.Slice || v.Len() > 0)
}

// problem records a problem under the name that the operator used. A field of a policy that has no line of its own is
// reported at the nearest section that has one.
func (l *loader) problem(key, format string, args ...any) {
	section := key
	for !l.isGiven(section) && strings.Contains(section, ".") {
		section = section[:strings.LastIndexByte(section, '.')]
	}
	l.problems = append(l.problems, Problem{
		Source: l.given[section].source, Key: cmp.Or(l.given[key].name, key), Text: fmt.Sprintf(format, args...),
	})
}

// report records err as a problem, unless it is nil.
func (l *loader) report(key string, err error) {
	if e, ok := errors.AsType[*session.Error](err); ok {
		l.problem(key, "%s", e.Message)
	} else if err != nil {
		l.problem(key, "%v", err)
	}
}

// reportField records the error of a package's Validate, whose field names are keys within the section.
func (l *loader) reportField(section string, err error) {
	if e, ok := errors.AsType[*session.Error](err); ok {
		section += e.Field
	}
	l.report(section, err)
}

// read fills l.given from the three sources.
func (l *loader) read() {
	if l.in.File != "" {
		l.readFile()
	}
	var variables []string
	for _, name := range l.names {
		variables = append(variables, envName(name))
	}
	for _, pair := range l.in.Environ {
		variable, value, _ := strings.Cut(pair, "=")
		if i := slices.Index(variables, variable); i >= 0 {
			l.given[l.names[i]] = entry{l.names[i], value, Source{Name: variable}}
		} else if strings.HasPrefix(variable, EnvPrefix) && !isOtherVariable(variable) {
			message := unknownText(variable, slices.Concat(variables, otherVariables()))
			l.problems = append(l.problems, Problem{Source: Source{Name: variable}, Text: message})
		}
	}
	for _, s := range l.settings {
		for _, name := range s.names() {
			if value, given := l.in.Flags[name]; given && !s.Secret {
				l.given[name] = entry{name, value, Source{Name: "--" + flagName(name)}}
			}
		}
	}
}

// parse stores every setting in its target. For a setting that has no effect, it reports that and not a bad value.
func (l *loader) parse() {
	errs := make([]error, len(l.settings))
	for i, s := range l.settings {
		errs[i] = l.parseSetting(s)
	}
	for i, s := range l.settings {
		if e, ok := errors.AsType[valueError](errs[i]); ok && s.Secret {
			errs[i] = errors.New(strings.TrimRight(e.want, ",;") + ": put it in quotes")
		}
		l.report(s.Key, cmp.Or(l.checkApplies(s), errs[i]))
	}
}

func (l *loader) parseSetting(s Setting) (err error) {
	alias, hasAlias := l.given[s.Alias]
	if hasAlias && l.given[s.Key].raw == nil {
		l.given[s.Key], hasAlias = alias, false
	}
	raw := l.given[s.Key].raw
	switch {
	case raw != nil:
	case l.isGiven(s.Key) && s.Secret:
		raw = ""
	case l.in.Dev && s.DevDefault != "" && !l.isGiven(s.Key):
		raw = s.DevDefault
	case s.Default != "":
		raw = s.Default
	default:
		return nil
	}
	if l.parsed[s.Key], err = s.value.set(raw); err != nil || !hasAlias || alias.raw == nil {
		return err
	}
	if other, err := s.value.set(alias.raw); err != nil || !reflect.DeepEqual(other, l.parsed[s.Key]) {
		return fmt.Errorf("its alias %s has a different value (%v): remove one of them", s.Alias, alias.source)
	}
	return nil
}

// checkApplies rejects a given setting that the node would ignore.
func (l *loader) checkApplies(s Setting) error {
	backend := l.config.Backend
	switch {
	case !l.isGiven(s.Key):
	case s.backends != nil && !slices.Contains(s.backends, backend):
		if backend == BackendLocal && strings.HasPrefix(s.Key, "cluster.") {
			return errors.New("storage.type local is for one server. Remove this, or let the nodes share sessions with " +
				"storage.type raft, redis or dynamodb")
		}
		return fmt.Errorf("has no effect while storage.type is %s: remove it", cmp.Or(backend, "invalid"))
	case l.given[s.Key].raw == "":
	case s.requires != "" && !l.isSet(s.requires):
		return fmt.Errorf("has no effect without %s: set that too, or remove this", s.requires)
	case l.isSet(s.excludes):
		return fmt.Errorf("%s is set too: use one of them", s.excludes)
	}
	return nil
}

const noSuchSetting = "there is no such setting"

// unknownText returns the message for an unknown name, with the nearest candidate as a suggestion.
func unknownText(name string, candidates []string) string {
	near := Nearest(name, candidates)
	if at := slices.IndexFunc(candidates, func(c string) bool { return strings.HasSuffix(c, "."+name) }); at >= 0 {
		near = candidates[at] // the section prefix is missing
	}
	if near == "" {
		return noSuchSetting
	}
	return noSuchSetting + "; did you mean " + near + "?"
}

// otherVariables returns the HYDRASTORE_ variables that are not node settings.
func otherVariables() []string {
	return []string{
		EnvPrefix + "CONFIG", EnvPrefix + "ADMIN_PASSWORD", EnvPrefix + "ADMIN_PASSWORD_FILE", EnvPrefix + "ADDRESS",
		EnvPrefix + "USER", EnvPrefix + "PASSWORD", EnvPrefix + "SESSION_KEY", EnvPrefix + "LOGIN_FILE", EnvPrefix + "SOCKET",
		EnvPrefix + "CA_FILE", EnvPrefix + "NEW_PASSWORD",
	}
}

// isOtherVariable reports whether a variable is meant for client commands or tests, or is one that Kubernetes sets in
// every pod for services named hydrastore*.
func isOtherVariable(name string) bool {
	return slices.Contains(otherVariables(), name) || strings.HasPrefix(name, EnvPrefix+"E2E") ||
		serviceLink.MatchString(name)
}
