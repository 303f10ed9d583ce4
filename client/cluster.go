package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// ClusterStatus returns the cluster as the answering node sees it.
func (c *Client) ClusterStatus(ctx context.Context, options ...Option) (session.ClusterStatus, error) {
	model, _, err := fetch[apiv1.ClusterStatus](ctx, c, c.request(http.MethodGet, "/v1/cluster", options))
	return model.ToDomain(), err
}

// AddMember invites the node that waits at peerAddress.
func (c *Client) AddMember(ctx context.Context, peerAddress string, options ...Option) (session.Meta, error) {
	r := c.request(http.MethodPost, "/v1/cluster/members", options)
	return c.change(ctx, r.json(apiv1.NewMember{PeerAddress: peerAddress}))
}

// RemoveMember removes a node from the cluster.
func (c *Client) RemoveMember(ctx context.Context, nodeID string, options ...Option) (session.Meta, error) {
	return c.deletion(ctx, "/v1/cluster/members/"+url.PathEscape(nodeID), options)
}

// TransferLeadership hands the leadership to nodeID, or with "" to the most up-to-date voter.
func (c *Client) TransferLeadership(ctx context.Context, nodeID string, options ...Option) (session.Meta, error) {
	return c.change(ctx, c.request(http.MethodPost, "/v1/cluster/leader", options).json(apiv1.LeaderTransfer{ID: nodeID}))
}

// Reseal seals anew, with the present safe password, what earlier ones have sealed: one page of sessions, after cursor.
func (c *Client) Reseal(ctx context.Context, cursor string, options ...Option) (session.Resealed, error) {
	r := c.request(http.MethodPost, "/v1/cluster/reseal", options).retryable()
	r.query("cursor", cursor)
	return result(ctx, c, r, apiv1.Resealed.ToDomain)
}

// Ready tells whether a node would serve a request: a linearizable one, or with local a local one.
func (c *Client) Ready(ctx context.Context, local bool) error {
	r := c.request(http.MethodGet, "/readyz", nil)
	if local {
		r.query("for", "local")
	}
	_, err := c.do(ctx, r)
	return err
}
