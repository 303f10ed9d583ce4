package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

// policyFieldSetters binds the fields of a policy. Their names are those of the REST API.
func policyFieldSetters(p *session.Policy) map[string]settingBinding {
	setters := map[string]settingBinding{"preset": policyPresetParser().bindTo(p)}
	for _, f := range policyfield.All() {
		parser := valueParser[any]{parse: func(raw any) (any, error) { return parsePolicyField(f, raw) }}
		setters[f.Name] = parser.bindFunc(func(value any) error {
			f.Set(p, value)
			return nil
		})
	}
	return setters
}

func parsePolicyField(f policyfield.Field, raw any) (any, error) {
	switch {
	case f.Kind == policyfield.Bool:
		return boolParser().parse(raw)
	case f.Kind == policyfield.Limit:
		return intParser().parse(raw)
	case f.Kind == policyfield.Enum && raw == false: // YAML 1.1 tools turn an unquoted off into false
		return "off", nil
	case f.Kind == policyfield.Enum:
		return stringParser().parse(raw)
	case f.Kind == policyfield.AutoDuration && raw == -1:
		return session.TouchWindowAuto, nil
	}
	return secondsParser().parse(raw)
}

// setSectionField sets one field of a nested section, or suggests the nearest name if there is no such field.
func setSectionField(fields map[string]settingBinding, name string, raw any) error {
	field, known := fields[name]
	if !known {
		return errors.New(unknownNameMessage(name, slices.Sorted(maps.Keys(fields))))
	}
	_, err := field.set(raw)
	return err
}

// secondsParser accepts a number of seconds and truncates it to milliseconds.
func secondsParser() valueParser[time.Duration] {
	return valueParser[time.Duration]{parse: func(raw any) (time.Duration, error) {
		s, ok := raw.(float64)
		if n, isInt := raw.(int); isInt {
			s, ok = float64(n), true
		}
		if !ok {
			return 0, valueError{"a number of seconds is needed here,", raw}
		}
		if limit := contract.MaxTimeout.Seconds(); !(s >= 0 && s <= limit) { // also rejects NaN
			return 0, valueError{fmt.Sprintf("a number of seconds from 0 to %.0f is needed here,", limit), raw}
		}
		return time.Duration(s*1000) * time.Millisecond, nil
	}}
}

func policyPresetParser() valueParser[session.Policy] {
	return valueParser[session.Policy]{parse: func(raw any) (session.Policy, error) {
		p, found := contract.Preset(fmt.Sprint(raw))
		if !found {
			return p, valueError{"use one of " + strings.Join(contract.PresetNames(), ", ") + ";", raw}
		}
		return p, nil
	}}
}

// parsePolicies sets Config.Policies from a mapping of policy names to fields.
func (l *loader) parsePolicies(raw any) (any, error) {
	policies, ok := asStringMap(raw)
	if s, isString := raw.(string); isString { // from a variable or a flag
		if err := yaml.Unmarshal([]byte(s), &policies); err != nil {
			return nil, fmt.Errorf("a YAML or JSON text with policies by name is needed here: %w", err)
		}
	} else if !ok {
		return nil, valueError{"policies by name are needed here,", raw}
	}
	if len(policies) > contract.MaxPolicies {
		return nil, fmt.Errorf("there are at most %d policies, these are %d", contract.MaxPolicies, len(policies))
	}
	for _, name := range slices.Sorted(maps.Keys(policies)) {
		l.config.Policies = append(l.config.Policies, l.parsePolicy(name, policies[name]))
	}
	return policies, nil
}

// parsePolicy reports problems at the line of each field. Absent fields keep the value of the preset, or the default.
func (l *loader) parsePolicy(name string, raw any) session.Policy {
	p := contract.NewPolicy(name)
	key := "policies." + name
	before := len(l.problems)
	values, ok := asStringMap(raw)
	if !ok && raw != nil {
		l.addError(key, valueError{"the fields of a policy are needed here,", raw})
	}
	fields := policyFieldSetters(&p)
	if preset, given := values["preset"]; given { // first, because it overwrites all fields
		l.addError(key+".preset", setSectionField(fields, "preset", preset))
	}
	for _, field := range slices.Sorted(maps.Keys(values)) {
		if field != "preset" {
			l.addError(key+"."+field, setSectionField(fields, field, values[field]))
		}
	}
	p.Name = name
	var invalid *session.Error
	if len(l.problems) == before && errors.As(contract.ValidatePolicy(p), &invalid) {
		if _, isField := fields[invalid.Field]; isField {
			key += "." + invalid.Field
		}
		l.addError(key, invalid)
	}
	return p
}

func (l *loader) hasPolicy(name string) bool {
	return slices.ContainsFunc(l.config.Policies, func(p session.Policy) bool { return p.Name == name })
}

// addDefaultAndProtocolPolicies adds the policy "default" and those of the enabled protocols, unless they are
// configured.
func (l *loader) addDefaultAndProtocolPolicies() {
	c := &l.config
	imply := func(p session.Policy) {
		if !l.hasPolicy(p.Name) {
			c.Policies, c.implied = append(c.Policies, p), append(c.implied, p.Name)
		}
	}
	imply(contract.DefaultPolicy())
	for name, enabled := range map[string]bool{
		contract.PresetFairCom: c.Protocols.FairCom, contract.PresetNetX: c.Protocols.NetX,
		contract.PresetLiveJournalShort: c.Protocols.LiveJournal, contract.PresetLiveJournalLong: c.Protocols.LiveJournal,
	} {
		if enabled {
			preset, _ := contract.Preset(name)
			imply(preset)
		}
	}
	slices.SortFunc(c.Policies, func(a, b session.Policy) int { return cmp.Compare(a.Name, b.Name) })
}
