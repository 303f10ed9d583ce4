package client

import (
	"context"
	"net/http"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// MigrationStatus returns the cluster's migration state. All migration calls require the operator socket: see
// Config.Socket.
func (c *Client) MigrationStatus(ctx context.Context, options ...Option) (session.MigrationStatus, error) {
	return fetchResult(ctx, c, c.newRequest(http.MethodGet, "/v1/cluster/migration", options), apiv1.Migration.ToDomain)
}

// Migrate executes one migration step. Every step is safe to retry if its response was lost.
func (c *Client) Migrate(
	ctx context.Context, s session.MigrationStep, options ...Option,
) (session.MigrationStatus, error) {
	r := c.newRequest(http.MethodPost, "/v1/cluster/migration", options).markRetryable().withJSONBody(
		apiv1.FromMigrationStep(s))
	return fetchResult(ctx, c, r, apiv1.Migration.ToDomain)
}
