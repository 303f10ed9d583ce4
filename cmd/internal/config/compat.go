package config

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// compatSettings are settings of the compatible systems, under their original names and in their original units. Most
// are another way to write one field of policies.NAME, based on the preset of that name.
func (l *loader) compatSettings() []Setting {
	preset := func(name string) *session.Policy { p, _ := session.Preset(name); return &p }
	tokenizer, netx := preset(session.PresetTokenizer), preset(session.PresetNetX)
	short, long := preset(session.PresetLiveJournalShort), preset(session.PresetLiveJournalLong)
	faircom, flowtraq := preset(session.PresetFairCom), preset(session.PresetFlowTraq)
	return append([]Setting{
		{Key: "tokenizer.timeout", policy: tokenizer, value: timeout(time.Minute).into(&tokenizer.IdleTimeout),
			Help: "Initial idle timeout of the policy `tokenizer`, in minutes. Preset: 20."},
		{Key: "user.sessionDuration", policy: netx, value: timeout(time.Minute).into(&netx.IdleTimeout),
			Help: "Initial idle timeout of the policy `netx`, in minutes. Preset: 30."},
		{Key: "user.sessionInactivityTimeout", policy: netx, value: timeout(time.Minute).into(&netx.InactivityTimeout),
			Help: "Initial inactivity timeout of the policy `netx`, in minutes. 0: none. Preset: 60."},
		{Key: "user.sessionNoTickle", policy: netx, value: boolean().into(&netx.NoTickle),
			Help: "Initial `no_tickle` of the policy `netx`: touches do not extend sessions."},
		{Key: "userdata.maxsessionkeyage", policy: flowtraq, value: timeout(time.Second).into(&flowtraq.IdleTimeout),
			Help: "Initial idle timeout of the policy `flowtraq`, in seconds. 0: the policy is not created."},
		{Key: "livejournal.short", policy: short, value: anyDuration().into(&short.IdleTimeout),
			Help: "Initial idle timeout of the policy `livejournal-short`. Preset: 24h."},
		{Key: "livejournal.long", policy: long, value: anyDuration().into(&long.IdleTimeout),
			Help: "Initial idle timeout of the policy `livejournal-long`. Preset: 720h."},
		{Key: "livejournal.maxUserName", Default: "15",
			value: number(1, session.MaxUserNameBytes).into(&l.config.Protocols.LiveJournalMaxUserName),
			Help:  "Maximum length of a user name in LiveJournal's protocol, in bytes. Old clients may reject longer names."},
		{Key: fairComSection + "idleConnectionTimeoutSeconds", policy: faircom,
			value: timeout(time.Second).into(&faircom.IdleTimeout),
			Help:  "Initial idle timeout of the policy `faircom`, in seconds. Preset: 3600."},
		{Key: fairComSection + "enablePermanentJsonApiSessions", policy: faircom,
			value: boolean().into(&faircom.PermanentAllowed),
			Help:  "Whether the policy `faircom` initially allows permanent sessions."},
		{Key: fairComSection + "maxJsonApiSessions", policy: faircom, value: integer().into(&faircom.MaxSessions),
			Help: "Initial `max_sessions` of the policy `faircom`. 0: unlimited. Preset: 1024."},
		{Key: fairComSection + "maxJsonApiSessionsPerIpAddress", policy: faircom,
			value: integer().into(&faircom.MaxSessionsPerAddress),
			Help:  "Initial `max_sessions_per_address` of the policy `faircom`. 0: unlimited. Preset: 50."},
		{Key: fairComSection + "maxJsonApiSessionsPerUsername", policy: faircom,
			value: integer().into(&faircom.MaxSessionsPerUser),
			Help:  "Initial `max_sessions_per_user` of the policy `faircom`. 0: unlimited. Preset: 50."},
	}, l.fairComDefaults()...)
}

const fairComSection = "jsonActionApiDefaults."

// fairComDefaults are the settings that FairCom's API only reports.
func (l *loader) fairComDefaults() []Setting {
	d := &l.config.Protocols.FairComDefaults
	reported := func(name, value string, b binding) Setting {
		return Setting{Key: fairComSection + name, Default: value, value: b,
			Help: "Default that FairCom's API reports for a session. It has no other effect."}
	}
	return []Setting{
		reported("defaultApi", "hub", text().into(&d.API)),
		reported("defaultBinaryFormat", "hex", text().into(&d.BinaryFormat)),
		reported("defaultDatabaseName", "faircom", text().into(&d.DatabaseName)),
		reported("defaultDebug", "max", text().into(&d.Debug)),
		reported("defaultOwnerName", "admin", text().into(&d.OwnerName)),
		reported("defaultResponseOptions.binaryFormat", "hex", text().into(&d.ResponseOptions.BinaryFormat)),
		reported("defaultResponseOptions.dataFormat", "objects", text().into(&d.ResponseOptions.DataFormat)),
		reported("defaultResponseOptions.numberFormat", "number", text().into(&d.ResponseOptions.NumberFormat)),
		reported("idleCursorTimeoutSeconds", "600", number(0, math.MaxInt32).into(&d.IdleCursorTimeoutSeconds)),
		reported("defaultRetentionPolicy", "autoPurge", text().into(&d.RetentionPolicy)),
		reported("defaultRetentionUnit", "week", text().into(&d.RetentionUnit)),
		reported("defaultRetentionPeriod", "4", number(0, math.MaxInt32).into(&d.RetentionPeriod)),
	}
}

// timeout accepts a whole number of units. It clamps the number, so that an invalid one stays invalid and cannot
// overflow; Policy.Validate rejects it.
func timeout(unit time.Duration) parser[time.Duration] {
	return convert(integer(), func(n int) (time.Duration, error) {
		return time.Duration(max(-1, min(n, int(session.MaxTimeout/unit)+1))) * unit, nil
	})
}

// addCompatPolicies adds each policy that at least one of the compatSettings was given for.
func (l *loader) addCompatPolicies() {
	var seen []*session.Policy
	for _, s := range l.settings {
		p := s.policy
		if p == nil || !l.isGiven(s.Key) || slices.Contains(seen, p) {
			continue
		}
		seen = append(seen, p)
		var invalid *session.Error
		switch {
		case p.Name == session.PresetFlowTraq && p.IdleTimeout == 0: // FlowTraq's way to disable session keys
		case l.hasPolicy(p.Name):
			l.problem(s.Key, "policies.%s is set too: use one of them", p.Name)
		case p.IdleTimeout == 0:
			l.problem(s.Key, "a number above 0 is needed here")
		case errors.As(p.Validate(), &invalid):
			l.problem(s.Key, "gives the policy %s an invalid value: %s", p.Name, invalid.Message)
		default:
			l.config.Policies = append(l.config.Policies, *p)
		}
	}
}
