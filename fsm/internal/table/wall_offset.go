package table

import "time"

// WallOffset is the wall clock minus the replicated clock, in milliseconds. It is 0 unless the machines' clocks were
// stepped while the cluster ran, because the replicated clock follows no step. Deadlines are stored on the replicated
// clock. Times that clients send or receive are on the wall clock.
type WallOffset int64

// Time returns the wall clock's time, in UTC, at a time of the replicated clock.
func (o WallOffset) Time(clockMS int64) time.Time { return time.UnixMilli(clockMS + int64(o)).UTC() }

// ClockMS is the inverse of Time.
func (o WallOffset) ClockMS(wall time.Time) int64 { return wall.UnixMilli() - int64(o) }
