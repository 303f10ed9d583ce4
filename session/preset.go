package session

import (
	"slices"
	"strings"
	"time"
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
func Presets() []Policy {
	presets := []Policy{
		compatibilityPreset(PresetNetX, Policy{
			IdleTimeout:       30 * time.Minute,
			InactivityTimeout: time.Hour,
			TouchWindow:       time.Second,
			KeyFormat:         KeyAlnum25,
			Attributes:        AttributesLocal,
		}),
		compatibilityPreset(PresetFlowTraq, Policy{
			IdleTimeout: 2 * time.Minute, TouchWindow: time.Second, BindAddress: BindStrict, KeyFormat: KeyHex32,
		}),
		compatibilityPreset(PresetFairCom, Policy{IdleTimeout: time.Hour, LongerIdleAllowed: true, KeyFormat: KeyHex64,
			PolicyLimits: PolicyLimits{
				MaxSessions:           1024,
				MaxSessionsPerAddress: 50,
				MaxSessionsPerUser:    50,
				PermanentCounted:      true,
			}}),
		compatibilityPreset(PresetTokenizer, Policy{
			IdleTimeout:  20 * time.Minute,
			TouchWindow:  time.Second,
			KeyFormat:    KeyHex64,
			PolicyLimits: PolicyLimits{SingleSession: true},
		}),
		compatibilityPreset(PresetLiveJournalShort,
			Policy{IdleTimeout: 24 * time.Hour, TouchWindow: time.Second, KeyFormat: KeyWS}),
		compatibilityPreset(PresetLiveJournalLong,
			Policy{IdleTimeout: 30 * 24 * time.Hour, TouchWindow: time.Second, KeyFormat: KeyWS}),
		applicationPreset(),
		// OWASP's session management cheat sheet: 2 to 5 minutes for applications of high value, 15 to 30 for those of low
		// risk; 4 to 8 hours for a working day.
		owaspPreset("high-value", 5*time.Minute, 4*time.Hour, BindLog),
		owaspPreset("low-risk", 30*time.Minute, 8*time.Hour, BindOff),
	}
	slices.SortFunc(presets, func(a, b Policy) int { return strings.Compare(a.Name, b.Name) })
	return presets
}

// compatibilityPreset builds a preset that mirrors another system's defaults from p. It has no absolute lifetime, and
// no touch window unless p sets one.
func compatibilityPreset(name string, p Policy) Policy {
	preset := DefaultPolicy()
	preset.Name, preset.IdleTimeout, preset.InactivityTimeout, preset.AbsoluteLifetime, preset.TouchWindow = name,
		p.IdleTimeout, p.InactivityTimeout, 0, p.TouchWindow
	preset.KeyFormat = p.KeyFormat
	preset.PolicyLimits = p.PolicyLimits
	preset.OnLimit = OnLimitReject
	preset.LongerIdleAllowed = p.LongerIdleAllowed
	if p.Attributes != "" {
		preset.Attributes = p.Attributes
	}
	if p.BindAddress != "" {
		preset.BindAddress = p.BindAddress
	}
	return preset
}

// applicationPreset returns the preset policy for applications' sessions. At a limit it evicts instead of rejecting,
// because session libraries silently lose a rejected write.
func applicationPreset() Policy {
	p := DefaultPolicy()
	p.Name, p.AbsoluteLifetime, p.OnLimit = PresetApplication, 0, OnLimitOldest
	return p
}

func owaspPreset(name string, idle, absolute time.Duration, bind AddressBinding) Policy {
	p := DefaultPolicy()
	p.Name, p.IdleTimeout, p.AbsoluteLifetime, p.BindAddress = name, idle, absolute, bind
	return p
}

// Preset returns the preset of this name; false when there is none.
func Preset(name string) (Policy, bool) {
	for _, p := range Presets() {
		if p.Name == name {
			return p, true
		}
	}
	return Policy{}, false
}

// IsPolicyOpenToAll reports whether users without a policy list may log in under the policy. This holds for the default
// and the protocol policies, so enabling a protocol is enough for its users.
func IsPolicyOpenToAll(name string) bool {
	switch name {
	case DefaultPolicyName,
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

// AsChange returns a PolicyChange that sets all of a policy's rules to those of p.
func (p Policy) AsChange() PolicyChange {
	return PolicyChange{
		IdleTimeout: &p.IdleTimeout, AbsoluteLifetime: &p.AbsoluteLifetime, TouchWindow: &p.TouchWindow,
		Attributes: &p.Attributes, AttributesWrite: &p.AttributesWrite,
		InactivityTimeout: &p.InactivityTimeout, NoTickle: &p.NoTickle, BindAddress: &p.BindAddress,
		PermanentAllowed:     &p.PermanentAllowed,
		LongerIdleAllowed:    &p.LongerIdleAllowed,
		RotateGrace:          &p.RotateGrace,
		KeyFormat:            &p.KeyFormat,
		DeviceBound:          &p.DeviceBound,
		SecondFactorRequired: &p.SecondFactorRequired,
		LimitsChange:         p.asChange(),
	}
}

// SameRules reports whether p and q are equal apart from name and version.
func (p Policy) SameRules(q Policy) bool {
	p.Name, p.Version = q.Name, q.Version
	return p == q
}
