package fairqueue

// TurnPools has two pools for the same kind of turn. Each has its own slots, so that a flood without a key leaves slots
// to the others, and its rests do not delay them.
type TurnPools struct {
	// Authenticated is for the flows of principals.
	Authenticated *Turns
	// Unauthenticated counts every flow as a flood, because one client can divide its backlog among many of them.
	Unauthenticated *Turns
}

// NewTurnPools returns two pools without waiting goroutines.
func NewTurnPools(c TurnsConfig) *TurnPools {
	pools := &TurnPools{Authenticated: NewTurns(c), Unauthenticated: NewTurns(c)}
	pools.Unauthenticated.isUnauthenticated = true
	return pools
}
