package console

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// policiesView is the template data for the list of policies.
type policiesView struct{ Policies []session.Policy }

func (c *console) showPolicies(ctx context.Context, req *adminRequest) (any, error) {
	list, err := c.service.ListPolicies(ctx, req.Call)
	return policiesView{list.Items}, err
}
