package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// ClusterStatus returns the cluster status as the responding node sees it.
func (c *Client) ClusterStatus(ctx context.Context, options ...Option) (session.ClusterStatus, error) {
	model, _, err := fetchAndDecode[apiv1.ClusterStatus](ctx, c, c.newRequest(http.MethodGet, "/v1/cluster", options))
	return model.ToDomain(), err
}

// AddMember adds the node that is waiting at peerAddress.
func (c *Client) AddMember(ctx context.Context, peerAddress string, options ...Option) (session.ResponseMeta, error) {
	r := c.newRequest(http.MethodPost, "/v1/cluster/members", options)
	return c.doExpectingNoContent(ctx, r.withJSONBody(apiv1.NewMember{PeerAddress: peerAddress}))
}

// RemoveMember removes a node from the cluster.
func (c *Client) RemoveMember(ctx context.Context, nodeID string, options ...Option) (session.ResponseMeta, error) {
	return c.deleteResource(ctx, "/v1/cluster/members/"+url.PathEscape(nodeID), options)
}

// TransferLeadership transfers leadership to nodeID or, if it is "", to an up-to-date voter.
func (c *Client) TransferLeadership(
	ctx context.Context, nodeID string, options ...Option,
) (session.ResponseMeta, error) {
	return c.doExpectingNoContent(ctx,
		c.newRequest(http.MethodPost, "/v1/cluster/leader", options).withJSONBody(apiv1.LeaderTransfer{ID: nodeID}))
}

// RepairLog replaces an unreadable log in Redis or DynamoDB with the contacted server's state. It requires the operator
// socket. CodeConflict: the log is readable or not in such a store, the server has no state, or force is not set and
// another server may still be using the log. Config.Timeout applies, and Config.AttemptTimeout does not.
func (c *Client) RepairLog(ctx context.Context, force bool, options ...Option) (session.ResponseMeta, error) {
	r := c.newRequest(http.MethodPost, "/v1/cluster/repair", options)
	r.longRunning = true
	r.setQueryFlag("force", force)
	return c.doExpectingNoContent(ctx, r)
}

// Reseal re-encrypts one page of sessions, after cursor, with the current encryption passphrase.
func (c *Client) Reseal(ctx context.Context, cursor string, options ...Option) (session.ResealResult, error) {
	r := c.newRequest(http.MethodPost, "/v1/cluster/reseal", options).markRetryable()
	r.setQuery("cursor", cursor)
	return fetchResult(ctx, c, r, apiv1.Resealed.ToDomain)
}

// Ready returns nil if a node can serve a linearizable request or, if local is set, a local one.
func (c *Client) Ready(ctx context.Context, local bool) error {
	r := c.newRequest(http.MethodGet, "/readyz", nil)
	if local {
		r.setQuery("for", "local")
	}
	_, err := c.doWithFailover(ctx, r)
	return err
}
