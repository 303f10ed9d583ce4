package main

import (
	"runtime"
	"time"

	"github.com/hydrastore/hydrastore/internal/memstats"
)

// Go starts a collection shortly before the heap reaches its goal; runtime/mgcpacer.go calls the distance the runway.
// One large allocation, such as the 19 MiB of a password hash, can pass both. Every goroutine that allocates must then
// assist the collector until it has marked the whole heap, which stops the node. So if marking takes long, the node
// raises the goal, and starts each collection itself where Go would have.
const (
	// longMarkBytes of stacks and objects with pointers take some tens of milliseconds to scan.
	longMarkBytes = 4 << 20
	// The runway takes at most this part of the memory that is free at the ordinary goal.
	freeMemoryDivisor = 4
	minRunway         = 64 << 20  // a node with less to spare needs its free memory for connections
	maxRunway         = 128 << 20 // unless the heap may grow by more between collections
	// triggerPercent of the ordinary growth starts a collection. Go's own trigger is between 70 and 95 %.
	triggerPercent      = 90
	triggerPollInterval = 25 * time.Millisecond
	// A node that allocates less than idleBytes in a heapPollInterval needs no further polls.
	idleBytes = 1 << 20
)

// gcTrigger starts collections ahead of Go's pacer. The zero value starts none.
type gcTrigger struct {
	afterBytes int64       // of allocations since the last collection; 0 = the pacer starts all collections
	last       allocations // at the first poll after the last collection
	hasStarted bool        // a collection since that poll
	// marksLongUntil is a number of collections. LiveScannableBytes falls as garbage accumulates, so a high value
	// counts until the next cycle has ended.
	marksLongUntil uint64

	allocatedBytes int64 // at the last call of addRunway
	isIdle         bool  // before that call
}

// addRunway takes the GOGC value for the ordinary growth of the heap, and returns the one to use. The caller calls it
// once in each heapPollInterval.
func (t *gcTrigger) addRunway(s memstats.Stats, gcPercent int) int {
	t.isIdle = s.AllocatedBytes-t.allocatedBytes < idleBytes
	t.allocatedBytes = s.AllocatedBytes
	if max(s.LiveScannableBytes(), s.ScannedStackBytes) >= longMarkBytes {
		t.marksLongUntil = s.GCCycles + 2
	}
	baseBytes := s.LiveBytes + s.ScannedStackBytes // to which Go applies GOGC
	growth := baseBytes * int64(gcPercent) / wholePercent
	free := s.LimitBytes - min(s.LimitBytes, baseBytes+growth)
	runway := min(free/freeMemoryDivisor, max(maxRunway, growth))
	marksLong := s.GCCycles < t.marksLongUntil
	precedesPacer := runway >= max(minRunway, growth/2)
	if !marksLong || !precedesPacer || growth == 0 {
		t.afterBytes = 0
		return gcPercent
	}
	t.afterBytes = growth * triggerPercent / wholePercent
	return gcPercent + int(runway*wholePercent/baseBytes)
}

// nextPoll tells when to call collectIfDue. It returns nil if one call in each heapPollInterval suffices.
func (t *gcTrigger) nextPoll() <-chan time.Time {
	if t.afterBytes == 0 || t.isIdle {
		return nil
	}
	return time.After(triggerPollInterval)
}

// collectIfDue does not wait for runtime.GC, which ends by sweeping one span in each pass through the run queue. On a
// busy node, that lasts until the pacer has started the next collection.
func (t *gcTrigger) collectIfDue() {
	if t.startsCollection(readAllocations()) {
		go runtime.GC()
	}
}

// startsCollection takes the result of a poll. It reports false during a collection, because runtime.GC would wait for
// that, and add another.
func (t *gcTrigger) startsCollection(now allocations) bool {
	if now.collections != t.last.collections {
		t.last = now
		t.hasStarted = false
	}
	isRunning := t.hasStarted || now.pauses != t.last.pauses
	grown := now.bytes - t.last.bytes // the size of the heap would include unswept garbage
	if isRunning || t.afterBytes == 0 || grown < t.afterBytes {
		return false
	}
	t.hasStarted = true
	return true
}

// allocations holds counters since the start of the process.
type allocations struct {
	bytes       int64
	collections uint64 // that have ended
	pauses      uint64 // each collection begins and ends with one
}

func readAllocations() allocations {
	s := memstats.Read()
	return allocations{bytes: s.AllocatedBytes, collections: s.GCCycles, pauses: memstats.GCPauses()}
}
