package load

import (
	"context"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// NodeStore is a Store backed by the Go client. The client's key must have the service or admin role.
type NodeStore struct{ *client.Client }

// Create implements Store.
func (n NodeStore) Create(ctx context.Context, user, policy string) (session.Key, error) {
	issued, err := n.Login(ctx, session.Login{User: user, Trusted: true, Policy: policy})
	return issued.Key, err
}

// Check implements Store.
func (n NodeStore) Check(ctx context.Context, key session.Key, consistency contract.Consistency) error {
	options := []client.Option{client.As(key)}
	if consistency == contract.Local {
		options = append(options, client.Local())
	}
	_, err := n.Client.Check(ctx, options...)
	return err
}

// Logout implements Store.
func (n NodeStore) Logout(ctx context.Context, key session.Key) error {
	_, err := n.Client.Logout(ctx, client.As(key))
	return err
}
