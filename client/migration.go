package client

import (
	"context"
	"net/http"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// Moving tells whether the cluster serves, or its sessions are being moved. All of a move is for operators: see
// Config.Socket.
func (c *Client) Moving(ctx context.Context, options ...Option) (session.Moving, error) {
	return result(ctx, c, c.request(http.MethodGet, "/v1/cluster/migration", options), apiv1.Migration.ToDomain)
}

// Move takes a step of a move. Each step can be repeated when its answer was lost.
func (c *Client) Move(ctx context.Context, s session.MoveStep, options ...Option) (session.Moving, error) {
	r := c.request(http.MethodPost, "/v1/cluster/migration", options).retryable().json(apiv1.FromMigrationStep(s))
	return result(ctx, c, r, apiv1.Migration.ToDomain)
}
