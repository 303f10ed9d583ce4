package apiv1

import (
	"reflect"
	"strings"

	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

// FromPolicy returns the model of a policy.
func FromPolicy(p session.Policy) Policy {
	m := Policy{Name: p.Name, Version: p.Version, EffectiveTouchWindowS: Seconds(p.EffectiveTouchWindow())}
	members := membersByName(&m)
	for _, f := range policyfield.All() {
		setMember(members[f.Name], f.Get(p))
	}
	return m
}

// ToDomain is the inverse of FromPolicy.
func (m Policy) ToDomain(meta session.ResponseMeta) session.PolicyResult {
	return session.PolicyResult{Policy: m.toDomain(), ResponseMeta: meta}
}

func (m Policy) toDomain() session.Policy {
	p := session.Policy{Name: m.Name, Version: m.Version}
	members := membersByName(&m)
	for _, f := range policyfield.All() {
		f.Set(&p, memberValue(members[f.Name], f.Kind))
	}
	return p
}

// membersByName returns the fields of the struct that model points to, by their names in JSON.
func membersByName(model any) map[string]reflect.Value {
	members := map[string]reflect.Value{}
	for field, value := range reflect.ValueOf(model).Elem().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		members[name] = value
	}
	return members
}

// setMember stores the value of a policy's field in the member of a model.
func setMember(member reflect.Value, value any) {
	if value == session.TouchWindowAuto {
		value = minusOne
	}
	member.Set(reflect.ValueOf(value).Convert(member.Type()))
}

// memberValue is the inverse of setMember.
func memberValue(member reflect.Value, kind policyfield.Kind) any {
	if kind == policyfield.AutoDuration && member.Interface() == minusOne {
		return session.TouchWindowAuto
	}
	return member.Interface()
}

// FromPolicies returns the model of all policies.
func FromPolicies(all []session.Policy) PolicyPage {
	return PolicyPage{Items: mapSlice(all, FromPolicy)}
}

// ToDomain is the inverse of FromPolicies.
func (m PolicyPage) ToDomain(meta session.ResponseMeta) session.PolicyList {
	return session.PolicyList{Items: mapSlice(m.Items, Policy.toDomain), ResponseMeta: meta}
}

// FromPolicyChange returns the request body that sets or patches a policy. IfMatch travels in a header.
func FromPolicyChange(c session.PolicyChange) (m PolicySettings) {
	members := membersByName(&m)
	for _, f := range policyfield.All() {
		if value, changed := f.GetChange(c); changed {
			pointer := members[f.Name]
			pointer.Set(reflect.New(pointer.Type().Elem()))
			setMember(pointer.Elem(), value)
		}
	}
	return m
}

// ToDomain is the inverse of FromPolicyChange.
func (m PolicySettings) ToDomain() (c session.PolicyChange) {
	members := membersByName(&m)
	for _, f := range policyfield.All() {
		if pointer := members[f.Name]; !pointer.IsNil() {
			f.SetChange(&c, memberValue(pointer.Elem(), f.Kind))
		}
	}
	return c
}

// FromPolicyPreview returns the model of a dry run of a policy change.
func FromPolicyPreview(p session.PolicyPreview) PolicyPreview {
	return PolicyPreview{
		Policy: FromPolicy(p.Policy.Policy), Sessions: p.Sessions, ExpireNow: p.EndNow, ExpireSooner: p.EndSooner,
	}
}

// ToDomain is the inverse of FromPolicyPreview.
func (m PolicyPreview) ToDomain(meta session.ResponseMeta) session.PolicyPreview {
	return session.PolicyPreview{
		Policy: m.Policy.ToDomain(meta), Sessions: m.Sessions, EndNow: m.ExpireNow, EndSooner: m.ExpireSooner,
	}
}

// FromLimits returns the model of the cluster-wide limits.
func FromLimits(l session.ClusterLimits) Limits { return Limits(l) }

// ToDomain is the inverse of FromLimits.
func (m Limits) ToDomain(meta session.ResponseMeta) session.ClusterLimitsResult {
	return session.ClusterLimitsResult{ClusterLimits: session.ClusterLimits(m), ResponseMeta: meta}
}

// FromLimitsChange returns the merge patch of the cluster-wide limits. IfMatch travels in a header.
func FromLimitsChange(c session.ClusterLimitsChange) LimitsChange {
	return LimitsChange{MaxSessions: c.MaxSessions, MaxUserBytes: c.MaxUserBytes, OnLimit: c.OnLimit}
}

// ToDomain is the inverse of FromLimitsChange.
func (m LimitsChange) ToDomain() session.ClusterLimitsChange {
	return session.ClusterLimitsChange{MaxSessions: m.MaxSessions, MaxUserBytes: m.MaxUserBytes, OnLimit: m.OnLimit}
}
