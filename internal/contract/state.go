package contract

import "context"

// StateWaiter keeps requests away from a node that loads a snapshot.
type StateWaiter interface {
	// AwaitState waits for at most 2 s until the load has ended. A protocol must call it before each request. The
	// other methods of a service can block for the whole load, whatever their context, so abandoned requests would
	// accumulate. Errors: CodeUnavailable.
	AwaitState(context.Context) error
}
