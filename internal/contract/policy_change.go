package contract

import (
	"github.com/hydrastore/hydrastore/internal/policyfield"
	"github.com/hydrastore/hydrastore/session"
)

// ApplyPolicyChange returns p with the change applied.
func ApplyPolicyChange(ch session.PolicyChange, p session.Policy) session.Policy {
	for _, f := range policyfield.All() {
		if value, changed := f.GetChange(ch); changed {
			f.Set(&p, value)
		}
	}
	return p
}

// PolicyAsChange returns a PolicyChange that sets all of a policy's rules to those of p.
func PolicyAsChange(p session.Policy) (ch session.PolicyChange) {
	for _, f := range policyfield.All() {
		f.SetChange(&ch, f.Get(p))
	}
	return ch
}

func setIfPresent[T any](field *T, value *T) {
	if value != nil {
		*field = *value
	}
}

// SamePolicyRules reports whether p and q are equal apart from name and version.
func SamePolicyRules(p session.Policy, q session.Policy) bool {
	p.Name, p.Version = q.Name, q.Version
	return p == q
}
