package redis

import "sync"

// freeBytes is how much memory each connection may use outside the shared budget, so that small commands work while the
// budget is exhausted.
const freeBytes = 8 << 10

// memoryBudget enforces Config.MaxHeldBytes.
type memoryBudget struct {
	max int64

	mu   sync.Mutex // also guards application.held
	held int64
}

// limitLocked returns how much an application may hold: half of what the others leave free, so that some memory always
// remains for one more.
func (b *memoryBudget) limitLocked(app *sharedApplicationState) int64 {
	return (b.max - b.held + app.held) / 2
}

func (b *memoryBudget) heldBy(app *sharedApplicationState) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return app.held
}

func (b *memoryBudget) usedBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held
}

// memoryLimitPercent is the percentage of the limits that a reservation may fill.
type memoryLimitPercent int64

const (
	essential memoryLimitPercent = 100
	// for buffered data: clients that do not read their replies must leave memory for other clients' commands
	buffering memoryLimitPercent = 75
)

// memoryAccount tracks the memory used by one connection or keyspaceEventHub. It is safe for concurrent use.
type memoryAccount struct {
	budget *memoryBudget

	mu   sync.Mutex
	app  *sharedApplicationState // nil before the first AUTH, when only freeBytes are available
	held int
}

func bytesOverFreeAllowance(heldBytes int) int64 { return int64(max(heldBytes-freeBytes, 0)) }

// reserve charges n bytes, unless that would exceed a limit.
func (a *memoryAccount) reserve(n int, p memoryLimitPercent) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if delta := bytesOverFreeAllowance(a.held+n) - bytesOverFreeAllowance(a.held); delta != 0 {
		b := a.budget
		b.mu.Lock()
		defer b.mu.Unlock()
		if delta > 0 && (a.app == nil || a.app.held+delta > b.limitLocked(a.app)*int64(p)/100) {
			return false
		}
		b.held += delta
		a.app.held += delta
	}
	a.held += n
	return true
}

func (a *memoryAccount) release(n int) { a.reserve(-n, essential) }

func (a *memoryAccount) usedBytes() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held
}

// holdsHalfOfLimit reports whether the account alone holds more than half of its application's limit.
func (a *memoryAccount) holdsHalfOfLimit() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	return int64(a.held) > a.budget.limitLocked(a.app)/2
}

// assignToApp makes the account's memory count against the given application's share of the budget.
func (a *memoryAccount) assignToApp(app *sharedApplicationState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := bytesOverFreeAllowance(a.held); n > 0 {
		a.budget.mu.Lock()
		defer a.budget.mu.Unlock()
		a.app.held -= n
		app.held += n
	}
	a.app = app
}
