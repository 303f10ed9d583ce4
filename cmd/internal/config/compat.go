package config

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// compatProtocolSettings returns the settings of the products that Hydrastore is compatible with, under their original
// names and in their original units. Most are aliases for one field of policies.NAME, where NAME is the built-in policy
// preset for that product.
func (l *loader) compatProtocolSettings() []Setting {
	preset := func(name string) *session.Policy { p, _ := contract.Preset(name); return &p }
	tokenizer, netx := preset(contract.PresetTokenizer), preset(contract.PresetNetX)
	short, long := preset(contract.PresetLiveJournalShort), preset(contract.PresetLiveJournalLong)
	faircom, flowtraq := preset(contract.PresetFairCom), preset(contract.PresetFlowTraq)
	return append([]Setting{
		{Key: "tokenizer.timeout", policy: tokenizer, value: timeoutParser(time.Minute).bindTo(&tokenizer.IdleTimeout),
			Help: "Initial idle timeout of the policy `tokenizer`, in minutes. Preset: 20."},
		{Key: "user.sessionDuration", policy: netx, value: timeoutParser(time.Minute).bindTo(&netx.IdleTimeout),
			Help: "Initial idle timeout of the policy `netx`, in minutes. Preset: 30."},
		{Key: "user.sessionInactivityTimeout", policy: netx,
			value: timeoutParser(time.Minute).bindTo(&netx.InactivityTimeout),
			Help:  "Initial inactivity timeout of the policy `netx`, in minutes. 0: none. Preset: 60."},
		{Key: "user.sessionNoTickle", policy: netx, value: boolParser().bindTo(&netx.NoTickle),
			Help: "Initial `no_tickle` of the policy `netx`: touches do not extend sessions."},
		{Key: "userdata.maxsessionkeyage", policy: flowtraq, value: timeoutParser(time.Second).bindTo(&flowtraq.IdleTimeout),
			Help: "Initial idle timeout of the policy `flowtraq`, in seconds. 0: the policy is not created."},
		{Key: "livejournal.short", policy: short, value: durationParser().bindTo(&short.IdleTimeout),
			Help: "Initial idle timeout of the policy `livejournal-short`. Preset: 24h."},
		{Key: "livejournal.long", policy: long, value: durationParser().bindTo(&long.IdleTimeout),
			Help: "Initial idle timeout of the policy `livejournal-long`. Preset: 720h."},
		{Key: "livejournal.maxUserName", Default: "15",
			value: intRangeParser(1, session.MaxUserNameBytes).bindTo(&l.config.Protocols.LiveJournalMaxUserName),
			Help:  "Maximum length of a user name in LiveJournal's protocol, in bytes. Old clients may reject longer names."},
		{Key: fairComSection + "idleConnectionTimeoutSeconds", policy: faircom,
			value: timeoutParser(time.Second).bindTo(&faircom.IdleTimeout),
			Help:  "Initial idle timeout of the policy `faircom`, in seconds. Preset: 3600."},
		{Key: fairComSection + "enablePermanentJsonApiSessions", policy: faircom,
			value: boolParser().bindTo(&faircom.PermanentAllowed),
			Help:  "Whether the policy `faircom` initially allows permanent sessions."},
		{Key: fairComSection + "maxJsonApiSessions", policy: faircom, value: intParser().bindTo(&faircom.MaxSessions),
			Help: "Initial `max_sessions` of the policy `faircom`. 0: unlimited. Preset: 1024."},
		{Key: fairComSection + "maxJsonApiSessionsPerIpAddress", policy: faircom,
			value: intParser().bindTo(&faircom.MaxSessionsPerAddress),
			Help:  "Initial `max_sessions_per_address` of the policy `faircom`. 0: unlimited. Preset: 50."},
		{Key: fairComSection + "maxJsonApiSessionsPerUsername", policy: faircom,
			value: intParser().bindTo(&faircom.MaxSessionsPerUser),
			Help:  "Initial `max_sessions_per_user` of the policy `faircom`. 0: unlimited. Preset: 50."},
	}, l.fairComDefaultSettings()...)
}

const fairComSection = "jsonActionApiDefaults."

// fairComDefaultSettings returns the settings that the FairCom-compatible API reports to clients but that have no other
// effect.
func (l *loader) fairComDefaultSettings() []Setting {
	d := &l.config.Protocols.FairComDefaults
	reported := func(name, value string, b settingBinding) Setting {
		return Setting{Key: fairComSection + name, Default: value, value: b,
			Help: "Default that FairCom's API reports for a session. It has no other effect."}
	}
	return []Setting{
		reported("defaultApi", "hub", stringParser().bindTo(&d.API)),
		reported("defaultBinaryFormat", "hex", stringParser().bindTo(&d.BinaryFormat)),
		reported("defaultDatabaseName", "faircom", stringParser().bindTo(&d.DatabaseName)),
		reported("defaultDebug", "max", stringParser().bindTo(&d.Debug)),
		reported("defaultOwnerName", "admin", stringParser().bindTo(&d.OwnerName)),
		reported("defaultResponseOptions.binaryFormat", "hex", stringParser().bindTo(&d.ResponseOptions.BinaryFormat)),
		reported("defaultResponseOptions.dataFormat", "objects", stringParser().bindTo(&d.ResponseOptions.DataFormat)),
		reported("defaultResponseOptions.numberFormat", "number", stringParser().bindTo(&d.ResponseOptions.NumberFormat)),
		reported("idleCursorTimeoutSeconds", "600", intRangeParser(0, math.MaxInt32).bindTo(&d.IdleCursorTimeoutSeconds)),
		reported("defaultRetentionPolicy", "autoPurge", stringParser().bindTo(&d.RetentionPolicy)),
		reported("defaultRetentionUnit", "week", stringParser().bindTo(&d.RetentionUnit)),
		reported("defaultRetentionPeriod", "4", intRangeParser(0, math.MaxInt32).bindTo(&d.RetentionPeriod)),
	}
}

// timeoutParser accepts a whole number of units. It clamps the number, so that an invalid one stays invalid and cannot
// overflow; contract.ValidatePolicy rejects it.
func timeoutParser(unit time.Duration) valueParser[time.Duration] {
	return transformParser(intParser(), func(n int) (time.Duration, error) {
		return time.Duration(max(-1, min(n, int(contract.MaxTimeout/unit)+1))) * unit, nil
	})
}

// addCompatProtocolPolicies adds a policy to the configuration if the operator set at least one of its fields through
// compatProtocolSettings.
func (l *loader) addCompatProtocolPolicies() {
	var seen []*session.Policy
	for _, s := range l.settings {
		p := s.policy
		if p == nil || !l.isExplicitlySet(s.Key) {
			continue
		}
		if l.given[s.Key].raw == nil { // an empty value must not enable a policy
			l.addProblem(s.Key, "a value is needed here")
			continue
		}
		if slices.Contains(seen, p) {
			continue
		}
		seen = append(seen, p)
		var invalid *session.Error
		switch {
		case p.Name == contract.PresetFlowTraq && p.IdleTimeout == 0: // FlowTraq's way to disable session keys
		case l.hasPolicy(p.Name):
			l.addProblem(s.Key, "policies.%s is set too: use one of them", p.Name)
		case p.IdleTimeout == 0:
			l.addProblem(s.Key, "a number above 0 is needed here")
		case errors.As(contract.ValidatePolicy(*p), &invalid):
			l.addProblem(s.Key, "gives the policy %s an invalid value: %s", p.Name, invalid.Message)
		default:
			l.config.Policies = append(l.config.Policies, *p)
		}
	}
}
