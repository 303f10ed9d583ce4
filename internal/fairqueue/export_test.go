package fairqueue

import "time"

// NewTimeSlicedSlot returns a Semaphore with one slot and time slices, and with pause in place of Pause.
func NewTimeSlicedSlot(pause func()) *Semaphore {
	s := NewSemaphore(1, "pipelines")
	s.pause = pause
	s.SetContention(new(contention))
	return s
}

// NewTurnsWithOneSlot is NewTurns for any number of processors.
func NewTurnsWithOneSlot(c TurnsConfig) *Turns { return withOneSlot(NewTurns(c)) }

// NewPoolWithOneSlot is NewTurnsWithOneSlot for one pool of NewTurnPools.
func NewPoolWithOneSlot(c TurnsConfig, isUnauthenticated bool) *Turns {
	pools := NewTurnPools(c)
	if isUnauthenticated {
		return withOneSlot(pools.Unauthenticated)
	}
	return withOneSlot(pools.Authenticated)
}

func withOneSlot(t *Turns) *Turns {
	t.slots.free = 1
	t.slots.SetContention(new(contention))
	return t
}

// ContinueSlice plays a goroutine that has waited for a processor since it got its slot.
func (t *Turns) ContinueSlice(waited time.Duration, hasBacklog bool, yield func()) {
	from := handover{at: time.Now().Add(-waited)}
	if hasBacklog {
		from.backlog = 1
	}
	t.continueSlice("", &from, simulatedScheduler(yield))
}

// ContinueUsedSlice is like Turns.ContinueSlice, for a slot whose backlog has used up its time slice.
func (s *Semaphore) ContinueUsedSlice(waited time.Duration) {
	granted := slot{semaphore: s}
	granted.continueTimeSlice(&handover{at: time.Now().Add(-waited), slice: timeSlice{minTimeSlice}, backlog: 1})
}

// Scheduler is scheduler.
type Scheduler = scheduler

// SchedulerWithCPUs plays a process that always uses the given number of CPUs.
func SchedulerWithCPUs(cpus float64, yield func()) Scheduler {
	began := time.Now()
	clock := func() (time.Duration, bool) { return time.Duration(cpus * float64(time.Since(began))), true }
	return scheduler{yield: yield, pause: yield, contention: new(contention), processTime: newCPUMeter(clock).scale}
}

// SetScheduler replaces the scheduler of the calls without a yield function.
func (t *Turns) SetScheduler(s Scheduler) { t.scheduler = s }

// NewCostCheckpointOn is newCostCheckpoint.
func NewCostCheckpointOn(s Scheduler) func(time.Duration) { return newCostCheckpoint(s) }

// Contention is contention.
type Contention = contention

// Queues returns the number of queues with a long backlog.
func (c *Contention) Queues() int64 { return c.queues.Load() }

// SetContention replaces that of the process. It must precede all other calls.
func (s *Semaphore) SetContention(c *Contention) { s.contender.contention = c }

// SetContention is Semaphore.SetContention, for the calls without a yield function.
func (t *Turns) SetContention(c *Contention) {
	t.slots.SetContention(c)
	t.scheduler.contention = c
}
