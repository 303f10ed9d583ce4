package appdb

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Rate limiters name each request by the reply to TIME, so scripts that commit in turn must see increasing times. The
// node that runs a script chooses a time after all committed ones, and records it in the transaction. The transaction
// conflicts if a script with the same or a later time has meanwhile committed a write to one of its keys.
//
// Keys share a fixed number of buckets, which bounds the state. One time for the whole application would make scripts
// on unrelated keys conflict.
const (
	scriptTimeBuckets = 256 // one for each first byte of a key's hash
	latestScriptTime  = scriptTimeBuckets
	scriptTimesKey    = "script-times" // in MetadataDatabase
)

// scriptTimes holds the latest committed time of each bucket and, at latestScriptTime, of the application. Each is 8
// bytes of Unix microseconds.
type scriptTimes []byte

func (t scriptTimes) at(i int) int64 { return int64(binary.LittleEndian.Uint64(t[8*i:])) }

func (t scriptTimes) advance(i int, micros int64) {
	binary.LittleEndian.PutUint64(t[8*i:], uint64(max(t.at(i), micros)))
}

// scriptTimes returns a copy of the application's committed times.
func (a *Application) scriptTimes() scriptTimes {
	times := make(scriptTimes, 8*(latestScriptTime+1))
	copy(times, stringValue(a.metadata(scriptTimesKey)))
	return times
}

// TimeOperation returns the operation that replaces TIME in a transaction with scripts. It replies with the wall
// clock's time at the given Unix microseconds of the replicated clock, which must not precede [Script.EarliestTime].
func TimeOperation(micros int64) *fsmpb.Operation {
	return &fsmpb.Operation{Name: opTime, Args: [][]byte{strconv.AppendInt(nil, micros, 10)}, InScript: true}
}

// EarliestTime returns the lowest time, in Unix microseconds, that follows those of all committed scripts.
func (s *Script) EarliestTime() int64 {
	earliest := s.o.now * 1000
	if s.o.app == nil {
		return earliest
	}
	return max(earliest, s.o.app.scriptTimes().at(latestScriptTime)+1)
}

// time implements opTime.
func (o *overlay) time(arg string) (keyspace.Reply, error) {
	micros, err := strconv.ParseInt(arg, 10, 64)
	if err != nil || micros <= 0 || micros/1000 > check.MaxClockMS {
		return keyspace.Reply{}, errMalformedOperation + ": the time is out of range"
	}
	o.charge(plainCommitCost) // see commitScriptTime
	o.scriptTime = micros
	return keyspace.TimeReply(micros + o.WallOffset()*1000), nil
}

// timeBuckets returns the buckets of the transaction's keys, or nil if it has not read the time.
func (o *overlay) timeBuckets() (buckets []byte) {
	if o.scriptTime == 0 {
		return nil
	}
	for _, k := range o.keys {
		if k.isSelectable() {
			buckets = append(buckets, k.hash[0])
		}
	}
	return buckets
}

// isScriptTimeStale reports whether a script with the same or a later time has written in one of the buckets.
func (o *overlay) isScriptTimeStale() bool {
	buckets := o.timeBuckets()
	if len(buckets) == 0 {
		return false
	}
	times := o.app.scriptTimes()
	return slices.ContainsFunc(buckets, func(b byte) bool { return times.at(int(b)) >= o.scriptTime })
}

// commitScriptTime records the time that the transaction has read, if any.
func (o *overlay) commitScriptTime() {
	if o.scriptTime == 0 {
		return
	}
	times := o.app.scriptTimes()
	times.advance(latestScriptTime, o.scriptTime)
	if o.writesData() { // reservations do not hold readers back, so a reader must not cause conflicts
		for _, b := range o.timeBuckets() {
			times.advance(int(b), o.scriptTime)
		}
	}
	o.t.putMetadata(o.app, scriptTimesKey, keyspace.String(times))
}
