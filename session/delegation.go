package session

import "time"

// DelegationRequest requests a delegated session, for a program that acts on behalf of the parent session's user.
type DelegationRequest struct {
	Label       string         // the user's name for the program; required
	IdleTimeout *time.Duration // nil or 0 = the session ends only with its parent
	UserAgent   string         // of the program; "" = the call's
	Roles       []Role         // that the program gets, which the parent's must include; nil = the parent's, empty = user
}
