package batching

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Rounds lets one question answer all callers who wait. A caller who comes during a round joins the next one: the
// question must begin after its callers did. In a crowd, a question waits for company: see Linger.
type Rounds[T any] struct {
	most int
	ask  func(callers int) (T, error)
	try  func(ctx context.Context) (T, error) // nil = none

	mu       sync.Mutex
	waiting  []caller[T] // for the next question
	asked    []caller[T] // for the one under way
	running  bool
	number   int         // of the question under way
	slow     bool        // it takes long
	timer    *time.Timer // looks for slow questions
	watching bool        // the timer is set
	watched  int         // the number at its last look

	linger    Linger
	gathering bool          // the next question waits for company
	enough    chan struct{} // holds a value when it has that; gathering is false then
	patience  *time.Timer   // of the question that waits; nil until the first one has
}

// roundPatience is how long a question may last before its callers look at their contexts, too: up to twice as long. A
// context with a timeout makes a timer when somebody waits for it, and nearly every question is over much earlier.
const roundPatience = 50 * time.Millisecond

// A question may wait for company for so many times what the last one took, but not longer than that. It takes long
// where processors are busy, and there company pays.
const (
	roundLinger    = 4
	maxRoundLinger = 4 * time.Millisecond
)

type caller[T any] struct {
	done chan<- reply[T]
	told bool // that it is slow; guarded by Rounds.mu
}

type reply[T any] struct {
	answer T
	err    error
	slow   bool // no answer yet: the caller shall look at its context, too
}

// tellSlow is called with Rounds.mu held.
func (c *caller[T]) tellSlow() {
	if !c.told {
		c.told = true
		c.done <- reply[T]{slow: true}
	}
}

// NewRounds makes rounds for at most so many callers that wait for one. ask asks the question, for so many callers,
// on a goroutine of its own. It bounds its own time.
func NewRounds[T any](most int, ask func(callers int) (T, error)) *Rounds[T] {
	return &Rounds[T]{
		most: most, ask: ask, enough: make(chan struct{}, 1),
		linger: Linger{PatientBelow: math.MaxInt},
	}
}

// TryFirst lets a caller who finds nobody waiting ask by itself, which spares it two changes of goroutines. try asks
// once, and returns when ctx ends. After an error, the caller waits for the usual question.
func (r *Rounds[T]) TryFirst(try func(ctx context.Context) (T, error)) { r.try = try }

// Wait returns the answer to a question that began after the call. Errors besides those of the question:
// CodeOverloaded, and CodeNoQuorum when ctx ends, which is noticed within 100 ms.
func (r *Rounds[T]) Wait(ctx context.Context) (T, error) {
	if ctx.Err() != nil {
		var none T
		return none, session.ErrNoQuorum()
	}
	if r.try != nil && r.begin() {
		answer, err := r.try(ctx)
		r.handOver()
		if err == nil {
			return answer, nil
		}
	}
	done := make(chan reply[T], 2) // one that says slow and the answer, so that nobody waits for a caller
	if !r.join(done) {
		var none T
		return none, &session.Error{
			Code:       session.CodeOverloaded,
			Message:    "too many reads are waiting for the log",
			RetryAfter: time.Second,
		}
	}
	a := <-done
	if !a.slow {
		return a.answer, a.err
	}
	select {
	case a := <-done:
		return a.answer, a.err
	case <-ctx.Done():
		var none T
		return none, session.ErrNoQuorum()
	}
}

// begin reports whether the caller may ask: nobody does, and no company is expected.
func (r *Rounds[T]) begin() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running || r.linger.Enough() > 1 {
		return false
	}
	r.running = true
	r.beginLocked()
	return true
}

// handOver lets those ask who came after begin.
func (r *Rounds[T]) handOver() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running = len(r.waiting) > 0; r.running {
		go r.run()
	}
}

func (r *Rounds[T]) join(done chan<- reply[T]) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) >= r.most {
		return false
	}
	c := caller[T]{done: done}
	if r.slow {
		c.tellSlow()
	}
	r.waiting = append(r.waiting, c)
	if r.gathering && r.hasEnough() {
		r.gathering = false
		r.enough <- struct{}{}
	}
	if !r.running {
		r.running = true
		go r.run()
	}
	return true
}

// run goes on while callers wait.
func (r *Rounds[T]) run() {
	for {
		r.gather()
		round := r.next()
		if len(round) == 0 {
			return
		}
		began := time.Now()
		answer, err := r.ask(len(round))
		r.done(len(round), time.Since(began))
		for i := range round {
			round[i].done <- reply[T]{answer: answer, err: err}
		}
	}
}

// gather returns when the next question has enough company, or has waited for it long enough.
func (r *Rounds[T]) gather() {
	if !r.beginGathering() {
		return
	}
	select {
	case <-r.enough:
		r.patience.Stop()
		return
	case <-r.patience.C:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.gathering { // the company came just now
		<-r.enough
	}
	r.gathering = false
}

func (r *Rounds[T]) beginGathering() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 || r.hasEnough() {
		return false
	}
	if r.patience == nil {
		r.patience = time.NewTimer(r.linger.Patience())
	} else {
		r.patience.Reset(r.linger.Patience())
	}
	r.gathering = true
	return true
}

// hasEnough is called with Rounds.mu held. More than most never wait.
func (r *Rounds[T]) hasEnough() bool { return len(r.waiting) >= min(r.linger.Enough(), r.most) }

func (r *Rounds[T]) done(callers int, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.linger.Done(callers, len(r.waiting), took)
	r.linger.Most = max(1, min(roundLinger*took, maxRoundLinger)) // 0 would mean 10 ms
}

// next begins a round, and returns its callers.
func (r *Rounds[T]) next() []caller[T] {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked, r.waiting = r.waiting, nil
	if r.running = len(r.asked) > 0; r.running {
		r.beginLocked()
	}
	return r.asked
}

// beginLocked notes that a question begins, and sees to it that somebody notices if it takes long.
func (r *Rounds[T]) beginLocked() {
	r.number++
	r.slow = false
	if !r.watching {
		r.watching = true
		r.watchLater()
	}
}

func (r *Rounds[T]) watchLater() {
	if r.timer == nil {
		r.timer = time.AfterFunc(roundPatience, r.watch)
	} else {
		r.timer.Reset(roundPatience)
	}
}

// watch tells all callers when the question under way is still the one of the last look.
func (r *Rounds[T]) watch() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.watching = r.running; !r.running {
		return
	}
	if r.number == r.watched && !r.slow {
		r.slow = true
		for i := range r.asked {
			r.asked[i].tellSlow()
		}
		for i := range r.waiting {
			r.waiting[i].tellSlow()
		}
	}
	r.watched = r.number
	r.watchLater()
}
