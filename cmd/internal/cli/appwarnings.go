package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// revocationWarnings returns the warnings of the applications in which a revocation may leave users logged in. It is
// called before the revocation, which changes the counts.
func (r *remoteClient) revocationWarnings(ctx context.Context, f session.Filter) (warnings []string) {
	user, _ := session.FoldOwnerName(f.User)
	realm, _, ofApplication := strings.Cut(user, session.RealmSeparator)
	if !ofApplication && f.Application == "" {
		return nil
	}
	all, _, err := r.ListApplications(ctx)
	if err != nil {
		return []string{"the applications could not be checked: " + err.Error()}
	}
	found := false
	for _, a := range all {
		if ofApplication && cmp.Or(a.Realm, a.Name) == realm || strings.EqualFold(a.Name, f.Application) {
			found = true
			for _, warning := range a.Warnings {
				warnings = append(warnings, a.Name+": "+warning)
			}
		}
	}
	if !found {
		return []string{"no application matches; see hydrastore app list"}
	}
	return warnings
}

func (r *remoteClient) printWarnings(warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(r.program.Stderr, "warning:", warning)
	}
}
