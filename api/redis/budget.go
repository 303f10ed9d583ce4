package redis

import "sync"

// freeBytes of each account are not charged, so that small commands work while the budget is exhausted.
const freeBytes = 8 << 10

// budget enforces Config.MaxHeldBytes.
type budget struct {
	max int64

	mu   sync.Mutex // also guards application.held
	held int64
}

// share returns the limit of one application.
func (b *budget) share() int64 { return b.max / 2 }

func (b *budget) used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held
}

// priority is the percentage of the limits that a reservation may fill.
type priority int64

const (
	essential priority = 100
	buffering priority = 75 // clients that do not read leave capacity for the commands of others
)

// account is the memory of one connection or hub. It is safe for concurrent use.
type account struct {
	budget *budget

	mu   sync.Mutex
	app  *application // nil before the first AUTH, when only freeBytes are available
	held int
}

func charged(held int) int64 { return int64(max(held-freeBytes, 0)) }

// reserve charges n bytes, unless that would exceed a limit.
func (a *account) reserve(n int, p priority) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if delta := charged(a.held+n) - charged(a.held); delta != 0 {
		b := a.budget
		b.mu.Lock()
		defer b.mu.Unlock()
		if delta > 0 && (a.app == nil || b.held+delta > b.max*int64(p)/100 || a.app.held+delta > b.share()*int64(p)/100) {
			return false
		}
		b.held += delta
		a.app.held += delta
	}
	a.held += n
	return true
}

func (a *account) release(n int) { a.reserve(-n, essential) }

func (a *account) used() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held
}

// assign moves the account to the share of an application.
func (a *account) assign(app *application) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := charged(a.held); n > 0 {
		a.budget.mu.Lock()
		defer a.budget.mu.Unlock()
		a.app.held -= n
		app.held += n
	}
	a.app = app
}
