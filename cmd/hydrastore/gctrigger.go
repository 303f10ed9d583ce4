package main

import (
	"runtime"
	"runtime/metrics"
	"time"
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
	afterBytes uint64      // of allocations since the last collection; 0 = the pacer starts all collections
	last       allocations // at the first poll after the last collection
	hasStarted bool        // a collection since that poll
	// marksLongUntil is a number of collections. heapStats.liveScannedBytes falls as garbage accumulates, so a high value
	// counts until the next cycle has ended.
	marksLongUntil uint64

	allocatedBytes uint64 // at the last call of addRunway
	isIdle         bool   // before that call
}

// addRunway takes the GOGC value for the ordinary growth of the heap, and returns the one to use. The caller calls it
// once in each heapPollInterval.
func (t *gcTrigger) addRunway(s heapStats, gcPercent int) int {
	t.isIdle = s.allocations.bytes-t.allocatedBytes < idleBytes
	t.allocatedBytes = s.allocations.bytes
	if max(s.liveScannedBytes(), s.stackBytes) >= longMarkBytes {
		t.marksLongUntil = s.allocations.collections + 2
	}
	baseBytes := s.liveBytes + s.stackBytes // to which Go applies GOGC
	growth := baseBytes * uint64(gcPercent) / wholePercent
	free := s.limitBytes - min(s.limitBytes, baseBytes+growth)
	runway := min(free/freeMemoryDivisor, max(maxRunway, growth))
	marksLong := s.allocations.collections < t.marksLongUntil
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
	bytes       uint64
	collections uint64 // that have ended
	pauses      uint64 // each collection begins and ends with one
}

func readAllocations() allocations {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}, {Name: "/sched/pauses/total/gc:seconds"},
	}
	metrics.Read(samples)
	a := allocations{bytes: samples[0].Value.Uint64(), collections: samples[1].Value.Uint64()}
	for _, count := range samples[2].Value.Float64Histogram().Counts {
		a.pauses += count
	}
	return a
}
