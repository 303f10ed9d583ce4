package fsm

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
)

// impliedRoles repeats on bitmasks what contract.ScopesOfRoles defines.
func TestImpliedRoles_MatchScopes(t *testing.T) {
	t.Parallel()
	for mask := 1; mask < len(roleSets.domain); mask++ {
		granted := contract.ScopesOfRoles(roleSets.domain[mask])
		for bit := 1; bit < len(roleSets.domain); bit <<= 1 {
			role := roleSets.domain[bit]
			got, want := int(impliedRoles(uint8(mask)))&bit != 0, contract.ScopesOfRoles(role)&^granted == 0
			if got != want {
				t.Errorf("%v imply %v: got %t, want %t", roleSets.domain[mask], role, got, want)
			}
		}
	}
}
