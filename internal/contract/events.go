package contract

import (
	"context"

	"github.com/hydrastore/hydrastore/session"
)

// Events provides the event stream to services and admins. A service receives events for the sessions that it may
// check: those that belong to no application, and those it stores itself over the Redis protocol. Only admins receive
// addresses, user agents and account events.
type Events interface {
	// Subscribe opens a stream. This counts as a use of the key, as does every minute that the stream stays open. It
	// returns CodeOverloaded if the server has reached its subscriber limit.
	Subscribe(ctx context.Context, c Call, f session.SubscribeOptions) (session.EventStream, error)
}
