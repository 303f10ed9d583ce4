package keyspace

import (
	"math/bits"
	"time"
)

// Work measures processor time in deterministic units: it depends on the arguments and the content of values alone.
// The costs are part of the log format, because they decide which transactions are rejected.
type Work int64

// unitDuration is the processor time that the costs are calibrated to. BenchmarkWorstCases in package fsm measures it
// for each command; docs/performance.md has the results.
const unitDuration = time.Nanosecond

// Duration estimates the processor time of the work.
func (w Work) Duration() time.Duration { return time.Duration(w) * unitDuration }

// WorkOf is the inverse of Work.Duration.
func WorkOf(d time.Duration) Work { return Work(d / unitDuration) }

// Meter limits work.
type Meter interface {
	// Charge accounts for work that the caller is about to do, or for a small step that it has done. After an error the
	// caller stops, and returns the error unchanged.
	Charge(Work) error
}

// Unmetered is the Meter for work that the caller has bounded in another way.
type Unmetered struct{}

// Charge implements [Meter].
func (Unmetered) Charge(Work) error { return nil }

// The costs of the steps of commands.
const (
	visitCost      Work = 40   // handle an element during an iteration
	listSearchCost Work = 16   // compare an element of a list
	readCost       Work = 150  // copy an element into a reply
	formatCost     Work = 300  // format a score or a stream ID
	filterCost     Work = 22   // copy or drop an entry while a whole dict is rebuilt
	insertCost     Work = 250  // allocate an element and give it a place in a leaf
	leafCost       Work = 1500 // copy a leaf, and its share of the inner nodes
	pathCost       Work = 3000 // copy the path from the root to a leaf
	levelCost      Work = 60   // one step of a binary search
	missCost       Work = 250  // what a step adds if it reads from memory
	sortLevelCost  Work = 25   // one comparison of a sort
	mapCost        Work = 250  // add a name to a Go map
	parseIntCost   Work = 35
	matchStepCost  Work = 5   // advance by one byte of a pattern
	nameByteCost   Work = 2   // hash a byte of a name, and compare it during a search
	bitCountCost   Work = 1   // of a byte
	bitFieldCost   Work = 300 // read and write a field of 64 bits
	linearStepCost Work = 6   // pass an entry of a small dict
)

// streamAppendCost is the cost of adding an entry to a stream, with its share of the leaf that it helps to fill.
const streamAppendCost Work = 600

// The costs of unpacking a PackedValue. An element costs less than in BuildCost, because all fit into one leaf.
const (
	unpackCost        Work = 500
	unpackElementCost Work = 200
)

// CopyCost returns the cost of allocating and copying bytes once.
func CopyCost(bytes int) Work { return Work(bytes) / 2 }

// compareCost returns the cost of comparing two strings, the shorter of which has the given length.
func compareCost(bytes int) Work { return Work(bytes) / 8 }

func log2(n int) Work { return Work(bits.Len(uint(n))) }

// searchCost returns the cost of finding an item in a tree of n.
func searchCost(n int) Work {
	const cachedLevels = 15 // a smaller tree fits into the processor's cache
	return log2(n)*levelCost + max(log2(n)-cachedLevels, 0)*missCost
}

// sortCost returns the cost of sorting n items whose names have the given total length.
func sortCost(n, nameBytes int) Work {
	return log2(n) * (Work(n)*sortLevelCost + compareCost(nameBytes))
}

// editCost returns the cost of changing a tree of n items at the given number of places.
func editCost(n, places int) Work {
	return pathCost*min(log2(n)+4, 16)/16 + Work(min(places, n/minWidth))*leafCost + Work(places)*visitCost
}

// cutEdits is how many edits at one place cost as much as removing a range: it has two ends, where nodes are merged.
const cutEdits = 3

// chargeElements accounts for n elements that a command is about to collect for its reply. A client may control n.
func chargeElements(tx Tx, n int64, each Work) error {
	const maxElements = 1 << 24 // the product cannot overflow
	if n >= maxElements {
		return Error(CodeTooLarge + " the command would process too much data")
	}
	if err := tx.Reserve(int(n) * ElementBytes); err != nil {
		return err
	}
	return tx.Charge(Work(n) * each)
}
