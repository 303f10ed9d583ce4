package client

import (
	"context"
	"net/http"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

const limitsPath = "/v1/limits"

// GetLimits returns the cluster-wide limits.
func (c *Client) GetLimits(ctx context.Context, options ...Option) (session.ClusterLimitsResult, error) {
	return fetchResult(ctx, c, c.newRequest(http.MethodGet, limitsPath, options), apiv1.Limits.ToDomain)
}

// PatchLimits updates the cluster-wide limits; nil fields are left unchanged.
func (c *Client) PatchLimits(
	ctx context.Context, ch session.ClusterLimitsChange, options ...Option,
) (session.ClusterLimitsResult, error) {
	r := c.newRequest(http.MethodPatch, limitsPath, options).withIfMatch(ch.IfMatch).withJSONBody(
		apiv1.FromLimitsChange(ch))
	return fetchResult(ctx, c, r, apiv1.Limits.ToDomain)
}
