package contract

import "context"

type turnKey struct{}

// WithTurns returns the context of a request that shares the processors with those of other clients. take waits for
// the client's next turn, as fairqueue.Turns.Take does.
func WithTurns(ctx context.Context, take func(context.Context) error) context.Context {
	return context.WithValue(ctx, turnKey{}, take)
}

// WithoutTurns returns the context for work that holds a scarce slot. That slot bounds the work, and its holder must
// not wait behind the other requests of a flood.
func WithoutTurns(ctx context.Context) context.Context { return context.WithValue(ctx, turnKey{}, nil) }

// TakeTurn must follow each wait that can end for many requests at once, such as that for a read index. It returns at
// once unless ctx is from WithTurns, or if the request holds the scarce slot of TakeEncodingSlot. Errors:
// CodeOverloaded.
func TakeTurn(ctx context.Context) error {
	take, ok := ctx.Value(turnKey{}).(func(context.Context) error)
	if !ok || holdsEncodingSlot(ctx) {
		return nil
	}
	return take(ctx)
}
