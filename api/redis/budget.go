package redis

import "sync"

// freeBytes of each account are not charged, so that small commands work while the budget is exhausted.
const freeBytes = 8 << 10

// memoryBudget enforces Config.MaxHeldBytes.
type memoryBudget struct {
	max int64

	mu   sync.Mutex // also guards application.held
	held int64
}

// perAppLimit returns the limit of one application.
func (b *memoryBudget) perAppLimit() int64 { return b.max / 2 }

func (b *memoryBudget) usedBytes() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held
}

// reservePriority is the percentage of the limits that a reservation may fill.
type reservePriority int64

const (
	essential reservePriority = 100
	buffering reservePriority = 75 // clients that do not read leave capacity for the commands of others
)

// memoryAccount is the memory of one connection or hub. It is safe for concurrent use.
type memoryAccount struct {
	budget *memoryBudget

	mu   sync.Mutex
	app  *appState // nil before the first AUTH, when only freeBytes are available
	held int
}

func chargeableBytes(held int) int64 { return int64(max(held-freeBytes, 0)) }

// reserve charges n bytes, unless that would exceed a limit.
func (a *memoryAccount) reserve(n int, p reservePriority) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if delta := chargeableBytes(a.held+n) - chargeableBytes(a.held); delta != 0 {
		b := a.budget
		b.mu.Lock()
		defer b.mu.Unlock()
		if delta > 0 &&
			(a.app == nil || b.held+delta > b.max*int64(p)/100 || a.app.held+delta > b.perAppLimit()*int64(p)/100) {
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

// assignToApp moves the account to the share of an application.
func (a *memoryAccount) assignToApp(app *appState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := chargeableBytes(a.held); n > 0 {
		a.budget.mu.Lock()
		defer a.budget.mu.Unlock()
		a.app.held -= n
		app.held += n
	}
	a.app = app
}
