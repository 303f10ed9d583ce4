package session

import "net/netip"

// UnlockRequest selects the failed-login counters to reset: a user's at all addresses, or those of an
// address and its networks for all users. One of the two fields is required.
type UnlockRequest struct {
	User          string // need not have an account, such as a directory user
	ClientAddress netip.Addr
}

// UnlockResult is the result of Unlock.
type UnlockResult struct {
	Count int // address and network counters that were reset
	ResponseMeta
}
