package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// incompleteRevocationWarnings returns warnings that revoking the sessions selected by f may leave users of an
// application logged in. Call it before the revocation, which changes the session counts behind the warnings.
func (r *clusterClient) incompleteRevocationWarnings(ctx context.Context, f session.Filter) (warnings []string) {
	user, _ := username.FoldOwner(f.User)
	realm, _, ofApplication := strings.Cut(user, username.RealmSeparator)
	if !ofApplication && f.Application == "" {
		return nil
	}
	all, _, err := r.ListApplications(ctx)
	if err != nil {
		return []string{"the applications could not be checked: " + err.Error()}
	}
	found := false
	for _, a := range all {
		hasUser := ofApplication && cmp.Or(a.Realm, a.Name) == realm
		if hasUser || strings.EqualFold(a.Name, f.Application) {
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

// quotaWarnings returns warnings about the applications that get less than their fixed quota, or exceed the limits
// in force. A new or changed quota can cause both for any application, and so can a restore into smaller nodes.
func quotaWarnings(ctx context.Context, c *client.Client) (warnings []string) {
	all, _, err := c.ListApplications(ctx)
	if err != nil {
		return []string{"the quotas could not be checked: " + err.Error()}
	}
	for _, a := range all {
		quota := a.Usage.QuotaBytes
		if quota > 0 && quota < a.MaxMemoryBytes {
			warnings = append(warnings, fmt.Sprintf("%s gets %s, because the memory budget has no room for its fixed quota",
				a.Name, formatMemoryUsage(quota, a.MaxMemoryBytes)))
		}
		if quota > 0 && a.Usage.MemoryBytes > quota {
			warnings = append(warnings, fmt.Sprintf("%s now uses %s, so its keys can be evicted. "+
				"If too few can, its writes fail, and other applications can run out of memory",
				a.Name, formatMemoryUsage(a.Usage.MemoryBytes, quota)))
		} else if limit := a.Usage.PlainKeyQuotaBytes; limit > 0 && a.Usage.PlainKeyBytes > limit {
			warnings = append(warnings, fmt.Sprintf("%s now uses %s for plain keys, so new ones evict others or fail",
				a.Name, formatMemoryUsage(a.Usage.PlainKeyBytes, limit)))
		}
	}
	return warnings
}

func (p *Program) printWarnings(warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(p.Stderr, "warning:", warning)
	}
}
