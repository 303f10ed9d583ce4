package config

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// EnvPrefix is the prefix of Hydrastore's environment variables.
const EnvPrefix = "HYDRASTORE_"

// Setting declares one configuration setting. To add a setting, add it to a group that loader.declareSettings lists.
type Setting struct {
	Key        string // as in the file: section.name
	Alias      string // the setting's name in a compatible product; valid in the file, environment and flags
	Default    string // default in configuration syntax; "" = none, or derived as Help describes
	DevDefault string // replaces Default in `hydrastore dev`
	Help       string // Markdown: meaning, unit and cost

	Secret     bool // has no flag, so that it stays out of the process list, and never appears in an error
	SecretFile bool // is the path of a file that should not be world-readable

	value    settingBinding  // type, range and target
	backends []string        // the storage backends that it applies to; nil = all
	requires string          // a setting without which it has no effect
	excludes string          // a setting that it replaces
	policy   *session.Policy // the policy preset whose field this sets; giving the setting creates that policy
}

// Settings returns all settings, in the order of the reference.
func Settings() []Setting { return newLoader(Sources{}).settings }

func (l *loader) declareSettings() []Setting {
	return slices.Concat(
		l.nodeSettings(), l.storageSettings(), l.encryptionSettings(), l.apiSettings(), l.clusterSettings(),
		l.authenticatorSettings(), l.passwordRuleSettings(),
		l.loginThrottleSettings(), l.limitSettings(), l.logAndEventSettings(),
		l.protocolSettings(), l.oidcSettings(), l.accountSettings(),
		l.compatProtocolSettings(),
	)
}

// restrictToStorageBackends restricts settings to the given storage backends.
func restrictToStorageBackends(backends []string, settings []Setting) []Setting {
	for i := range settings {
		settings[i].backends = backends
	}
	return settings
}

// keyAndAlias returns the key, followed by the alias if there is one.
func (s Setting) keyAndAlias() []string {
	if s.Alias == "" {
		return []string{s.Key}
	}
	return []string{s.Key, s.Alias}
}

func envName(key string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

func flagName(key string) string {
	return strings.ToLower(strings.NewReplacer(".", "-", "_", "-").Replace(key))
}
