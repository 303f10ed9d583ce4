package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// ListPolicies returns all policies, sorted by name.
func (c *Client) ListPolicies(ctx context.Context, options ...Option) (session.PolicyList, error) {
	return fetchResult(ctx, c, c.newRequest(http.MethodGet, "/v1/policies", options), apiv1.PolicyPage.ToDomain)
}

// GetPolicy returns one policy.
func (c *Client) GetPolicy(ctx context.Context, name string, options ...Option) (session.PolicyResult, error) {
	return fetchResult(ctx, c, c.newRequest(http.MethodGet, policyPath(name), options), apiv1.Policy.ToDomain)
}

// PutPolicy creates or replaces a policy; nil fields take their default.
func (c *Client) PutPolicy(
	ctx context.Context, name string, ch session.PolicyChange, options ...Option,
) (session.PolicyResult, error) {
	r := c.newRequest(http.MethodPut, policyPath(name), options).markRetryable().withIfMatch(ch.IfMatch)
	return fetchResult(ctx, c, r.withJSONBody(apiv1.FromPolicyChange(ch)), apiv1.Policy.ToDomain)
}

// PatchPolicy updates a policy; nil fields are left unchanged.
func (c *Client) PatchPolicy(
	ctx context.Context, name string, ch session.PolicyChange, options ...Option,
) (session.PolicyResult, error) {
	r := c.newRequest(http.MethodPatch, policyPath(name), options).withIfMatch(ch.IfMatch)
	return fetchResult(ctx, c, r.withJSONBody(apiv1.FromPolicyChange(ch)), apiv1.Policy.ToDomain)
}

// DeletePolicy deletes a policy that is not in use.
func (c *Client) DeletePolicy(ctx context.Context, name string, options ...Option) (session.ResponseMeta, error) {
	return c.deleteResource(ctx, policyPath(name), options)
}

func policyPath(name string) string { return "/v1/policies/" + url.PathEscape(name) }
