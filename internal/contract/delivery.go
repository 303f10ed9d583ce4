package contract

import "context"

type deliveryKey struct{}

// WithDelivery marks ctx as lasting for as long as the server can deliver replies to its clients. A service that waits
// beyond the deadline of a derived context still stops when ctx is done.
func WithDelivery(ctx context.Context) context.Context {
	return context.WithValue(ctx, deliveryKey{}, ctx.Done())
}

// DeliveryDone returns the Done channel of the context that was passed to WithDelivery, or nil.
func DeliveryDone(ctx context.Context) <-chan struct{} {
	done, _ := ctx.Value(deliveryKey{}).(<-chan struct{})
	return done
}
