package console

import (
	"context"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// policiesView is the template data for the list of policies.
type policiesView struct{ Policies []session.Policy }

func (c *console) showPolicies(ctx context.Context, req *adminRequest) (any, error) {
	list, err := c.service.ListPolicies(ctx, req.Call)
	return policiesView{list.Items}, err
}

func (c *console) policyNames(ctx context.Context, req *adminRequest) (names []string, err error) {
	list, err := c.service.ListPolicies(ctx, req.Call)
	for _, p := range list.Items {
		names = append(names, p.Name)
	}
	return names, err
}

func (c *console) policyActions() []action {
	return []action{{"/policy/add", contract.ScopeAdmin, addPolicyForm, c.addPolicy}}
}

func addPolicyForm(context.Context, *adminRequest) (formView, error) {
	return formView{
		Title: "Add a policy", Button: "Add policy", Cancel: Path + "/policies",
		Effects: []string{"The policy starts with the built-in defaults. The next page edits them."},
		Fields:  []formField{{Name: "name", Label: "Name", Required: true}},
	}, nil
}

func (c *console) addPolicy(ctx context.Context, req *adminRequest) (submitResult, error) {
	created, err := c.service.CreatePolicy(ctx, req.Call, req.form.Get("name"))
	return redirectWithNotice(detailURL("policy", created.Name), noticeAdded), err
}
