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

// Sources lists the sources of settings. Flags override the environment, which overrides the file.
type Sources struct {
	File    string            // path of the YAML file; "" = none
	Environ []string          // as os.Environ returns it
	Flags   map[string]string // the flags that were given, by the setting's key or alias
	Dev     bool              // use the defaults of `hydrastore dev`
	// Hostname returns the default of node.name. Default: os.Hostname.
	Hostname func() (string, error)
}

// Load reads, merges and validates the settings. It reads the files that they name and writes nothing. The error is a
// Problems.
func Load(in Sources) (Config, error) {
	l := newLoader(in)
	for _, step := range []func(){l.readSources, l.parseSettings, l.validate} {
		step()
		if len(l.problems) > 0 { // the next step would report follow-up errors
			return Config{}, l.problems.sorted()
		}
	}
	return l.config, nil
}

// loader holds the state of one Load. Each step collects all its problems, so that the operator can fix them at once.
type loader struct {
	in       Sources
	settings []Setting             // bound to the fields below
	names    []string              // all keys and aliases
	given    map[string]rawSetting // the operator's values by key or alias, plus the line numbers of policy fields
	parsed   map[string]any        // by key, including defaults
	problems Problems

	accountKeyFiles map[string]string // paths by field, such as applications.shop.keys_file

	config Config

	// Parsed settings are stored in these fields until validate moves them into config.
	peerTLS             node.PeerTLS
	storage             backendSettings
	authenticators      []string
	openldap, microsoft auth.DirectoryConfig
}

// rawSetting is a value that the operator gave.
type rawSetting struct {
	name   string // the key or alias that was used
	raw    any    // nil = a key without a value in the file
	source SourceLocation
}

func newLoader(in Sources) *loader {
	clientTLS := func() *tls.Config { return &tls.Config{MinVersion: tls.VersionTLS12} }
	l := &loader{
		in: in, given: map[string]rawSetting{}, parsed: map[string]any{}, accountKeyFiles: map[string]string{},
		config:    Config{Config: node.DefaultConfig(), API: API{Config: api.DefaultConfig()}},
		storage:   backendSettings{tls: clientTLS()},
		openldap:  auth.DirectoryConfig{Kind: auth.OpenLDAP, TLS: clientTLS()},
		microsoft: auth.DirectoryConfig{Kind: auth.Microsoft, TLS: clientTLS()},
	}
	l.config.Policies = nil
	l.config.Hashing.Params = auth.DefaultArgon2Params()
	l.config.OIDC.TLS = clientTLS()
	l.settings = l.declareSettings()
	for _, s := range l.settings {
		l.names = append(l.names, s.keyAndAlias()...)
	}
	return l
}

// isExplicitlySet reports whether the operator gave the setting, with any value.
func (l *loader) isExplicitlySet(key string) bool {
	_, given := l.given[key]
	return given
}

// hasNonZeroSetting reports whether the setting has a value other than false, 0, "" or the empty list.
func (l *loader) hasNonZeroSetting(key string) bool {
	v := reflect.ValueOf(l.parsed[key])
	return v.IsValid() && !v.IsZero() && (v.Kind() != reflect.Slice || v.Len() > 0)
}

// addProblem records a problem under the name that the operator used. A field of a policy that has no line of its own
// is reported at the nearest section that has one.
func (l *loader) addProblem(key, format string, args ...any) {
	section := key
	for !l.isExplicitlySet(section) && strings.Contains(section, ".") {
		section = section[:strings.LastIndexByte(section, '.')]
	}
	l.problems = append(l.problems, Problem{
		Source: l.given[section].source, Key: cmp.Or(l.given[key].name, key), Text: fmt.Sprintf(format, args...),
	})
}

// addError records err as a problem, unless it is nil.
func (l *loader) addError(key string, err error) {
	if e, ok := errors.AsType[*session.Error](err); ok {
		l.addProblem(key, "%s", e.Message)
	} else if err != nil {
		l.addProblem(key, "%v", err)
	}
}

// addFieldError records the error of a package's Validate, whose field names are keys within the section.
func (l *loader) addFieldError(section string, err error) {
	if e, ok := errors.AsType[*session.Error](err); ok {
		section += e.Field
	}
	l.addError(section, err)
}

// readSources fills l.given from the three sources.
func (l *loader) readSources() {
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
			l.given[l.names[i]] = rawSetting{l.names[i], value, SourceLocation{Name: variable}}
		} else if strings.HasPrefix(variable, EnvPrefix) && !isNonSettingEnvVar(variable) {
			message := unknownNameMessage(variable, slices.Concat(variables, nonSettingEnvVars()))
			l.problems = append(l.problems, Problem{Source: SourceLocation{Name: variable}, Text: message})
		}
	}
	for _, s := range l.settings {
		for _, name := range s.keyAndAlias() {
			if value, given := l.in.Flags[name]; given && !s.Secret {
				l.given[name] = rawSetting{name, value, SourceLocation{Name: "--" + flagName(name)}}
			}
		}
	}
}

// parseSettings parses every setting and stores it in its target field. If a setting is both invalid and without effect
// in this configuration, only the latter is reported.
func (l *loader) parseSettings() {
	errs := make([]error, len(l.settings))
	for i, s := range l.settings {
		errs[i] = l.parseSetting(s)
	}
	for i, s := range l.settings {
		if e, ok := errors.AsType[valueError](errs[i]); ok && s.Secret {
			errs[i] = errors.New(strings.TrimRight(e.want, ",;") + ": put it in quotes")
		}
		l.addError(s.Key, cmp.Or(l.rejectInapplicableSetting(s), errs[i]))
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
	case l.isExplicitlySet(s.Key) && s.Secret:
		raw = ""
	case l.in.Dev && s.DevDefault != "" && !l.isExplicitlySet(s.Key):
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

// rejectInapplicableSetting rejects a given setting that the node would ignore.
func (l *loader) rejectInapplicableSetting(s Setting) error {
	backend := l.config.Backend
	switch {
	case !l.isExplicitlySet(s.Key):
	case s.backends != nil && !slices.Contains(s.backends, backend):
		if backend == BackendLocal && strings.HasPrefix(s.Key, "cluster.") {
			return errors.New("storage.type local is for one server. Remove this, or let the nodes share sessions with " +
				"storage.type raft, redis or dynamodb")
		}
		return fmt.Errorf("has no effect while storage.type is %s: remove it", cmp.Or(backend, "invalid"))
	case l.given[s.Key].raw == "":
	case s.requires != "" && !l.hasNonZeroSetting(s.requires):
		return fmt.Errorf("has no effect without %s: set that too, or remove this", s.requires)
	case l.hasNonZeroSetting(s.excludes):
		return fmt.Errorf("%s is set too: use one of them", s.excludes)
	}
	return nil
}

const noSuchSetting = "there is no such setting"

// unknownNameMessage returns the message for an unknown name, with the nearest candidate as a suggestion.
func unknownNameMessage(name string, candidates []string) string {
	near := ClosestMatch(name, candidates)
	if at := slices.IndexFunc(candidates, func(c string) bool { return strings.HasSuffix(c, "."+name) }); at >= 0 {
		near = candidates[at] // the section prefix is missing
	}
	if near == "" {
		return noSuchSetting
	}
	return noSuchSetting + "; did you mean " + near + "?"
}

// nonSettingEnvVars returns the HYDRASTORE_ variables that are not node settings.
func nonSettingEnvVars() []string {
	return []string{
		EnvPrefix + "CONFIG", EnvPrefix + "ADMIN_PASSWORD", EnvPrefix + "ADMIN_PASSWORD_FILE", EnvPrefix + "ADDRESS",
		EnvPrefix + "USER", EnvPrefix + "PASSWORD", EnvPrefix + "SESSION_KEY", EnvPrefix + "LOGIN_FILE", EnvPrefix + "SOCKET",
		EnvPrefix + "CA_FILE", EnvPrefix + "NEW_PASSWORD",
	}
}

// isNonSettingEnvVar reports whether a variable is meant for client commands or tests, or is one that Kubernetes sets
// in every pod for services named hydrastore*.
func isNonSettingEnvVar(name string) bool {
	return slices.Contains(nonSettingEnvVars(), name) || strings.HasPrefix(name, EnvPrefix+"E2E") ||
		serviceLink.MatchString(name)
}
