package contract

import (
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Preset names that other packages use. Sections of the configuration file set the initial values of these policies.
const (
	PresetNetX             = "netx"
	PresetFlowTraq         = "flowtraq"
	PresetFairCom          = "faircom"
	PresetTokenizer        = "tokenizer"
	PresetLiveJournalShort = "livejournal-short"
	PresetLiveJournalLong  = "livejournal-long"
	// PresetApplication is for sessions that applications store over the Redis protocol.
	PresetApplication = "application"
)

// Presets returns the policy templates, sorted by name. Those that mirror another system use its defaults. Their touch
// windows are at most a second, because their clients count in whole seconds (docs/adr/0010).
func Presets() []session.Policy {
	presets := []session.Policy{
		compatibilityPreset(PresetNetX, session.Policy{
			IdleTimeout:       30 * time.Minute,
			InactivityTimeout: time.Hour,
			TouchWindow:       time.Second,
			KeyFormat:         session.KeyAlnum25,
			Attributes:        session.AttributesLocal,
		}),
		compatibilityPreset(PresetFlowTraq, session.Policy{
			IdleTimeout: 2 * time.Minute, TouchWindow: time.Second, BindAddress: session.BindStrict, KeyFormat: session.KeyHex32,
		}),
		compatibilityPreset(PresetFairCom,
			session.Policy{IdleTimeout: time.Hour, LongerIdleAllowed: true, KeyFormat: session.KeyHex64,
				PolicyLimits: session.PolicyLimits{
					MaxSessions:           1024,
					MaxSessionsPerAddress: 50,
					MaxSessionsPerUser:    50,
					PermanentCounted:      true,
				}}),
		compatibilityPreset(PresetTokenizer, session.Policy{
			IdleTimeout:  20 * time.Minute,
			TouchWindow:  time.Second,
			KeyFormat:    session.KeyHex64,
			PolicyLimits: session.PolicyLimits{SingleSession: true},
		}),
		compatibilityPreset(PresetLiveJournalShort,
			session.Policy{IdleTimeout: 24 * time.Hour, TouchWindow: time.Second, KeyFormat: session.KeyWS}),
		compatibilityPreset(PresetLiveJournalLong,
			session.Policy{IdleTimeout: 30 * 24 * time.Hour, TouchWindow: time.Second, KeyFormat: session.KeyWS}),
		applicationPreset(),
		// OWASP's session management cheat sheet: 2 to 5 minutes for applications of high value, 15 to 30 for those of low
		// risk; 4 to 8 hours for a working day.
		owaspPreset("high-value", 5*time.Minute, 4*time.Hour, session.BindLog),
		owaspPreset("low-risk", 30*time.Minute, 8*time.Hour, session.BindOff),
	}
	slices.SortFunc(presets, func(a, b session.Policy) int { return strings.Compare(a.Name, b.Name) })
	return presets
}

// compatibilityPreset builds a preset that mirrors another system's defaults from p. It has no absolute lifetime, and
// no touch window unless p sets one.
func compatibilityPreset(name string, p session.Policy) session.Policy {
	preset := DefaultPolicy()
	preset.Name = name
	preset.IdleTimeout = p.IdleTimeout
	preset.InactivityTimeout = p.InactivityTimeout
	preset.AbsoluteLifetime = 0
	preset.TouchWindow = p.TouchWindow
	preset.KeyFormat = p.KeyFormat
	preset.PolicyLimits = p.PolicyLimits
	preset.OnLimit = session.OnLimitReject
	preset.LongerIdleAllowed = p.LongerIdleAllowed
	if p.Attributes != "" {
		preset.Attributes = p.Attributes
	}
	if p.BindAddress != "" {
		preset.BindAddress = p.BindAddress
	}
	return preset
}

// applicationPreset returns the preset policy for applications' sessions. It has no timeout, because the library
// decides a key's lifetime. At a limit it evicts, because libraries silently lose a rejected write.
func applicationPreset() session.Policy {
	p := DefaultPolicy()
	p.Name = PresetApplication
	p.IdleTimeout = 0
	p.AbsoluteLifetime = 0
	p.OnLimit = session.OnLimitOldest
	return p
}

func owaspPreset(name string, idle, absolute time.Duration, bind session.AddressBinding) session.Policy {
	p := DefaultPolicy()
	p.Name = name
	p.IdleTimeout = idle
	p.AbsoluteLifetime = absolute
	p.BindAddress = bind
	return p
}

// Preset returns the preset of this name; false when there is none.
func Preset(name string) (session.Policy, bool) {
	for _, p := range Presets() {
		if p.Name == name {
			return p, true
		}
	}
	return session.Policy{}, false
}

// IsPolicyOpenToAll reports whether users without a policy list may log in under the policy. This holds for the default
// and the protocol policies, so enabling a protocol is enough for its users.
func IsPolicyOpenToAll(name string) bool {
	switch name {
	case session.DefaultPolicyName,
		PresetNetX,
		PresetFlowTraq,
		PresetFairCom,
		PresetTokenizer,
		PresetLiveJournalShort,
		PresetLiveJournalLong:
		return true
	}
	return false
}

// PresetNames lists the presets.
func PresetNames() []string {
	var names []string
	for _, p := range Presets() {
		names = append(names, p.Name)
	}
	return names
}
