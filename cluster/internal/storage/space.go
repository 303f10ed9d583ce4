package storage

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
)

const (
	// logReserveBytes is the free space that is reserved for the log. It takes the writes that are under way when a disk
	// becomes nearly full, and then the logouts and touches between two snapshots.
	logReserveBytes = 128 << 20
	// snapshotFloorBytes is the part of the reserve that a snapshot must leave free, because an append that finds no space
	// stops the node.
	snapshotFloorBytes = 64 << 20
	// logFileBytes is for the growth of the log's file, and for the entries that arrive while a snapshot is written.
	logFileBytes = 256 << 20
	// spaceCheckBytes is how much of a snapshot is written between two measurements of the free space.
	spaceCheckBytes = 1 << 20
)

// ErrNoSpaceForSnapshot means that a snapshot was abandoned, because it would have taken the log's last free space.
var ErrNoSpaceForSnapshot = errors.New("the disk has no space for a snapshot")

// Space is the state of the data directory's disk, in bytes.
type Space struct {
	Free uint64
	// Reserve is the free space that a node needs to keep appending and compacting: 128 MiB, space for the next snapshots
	// and, with LogStoreWAL, two segments.
	Reserve uint64
	// PeakReserve is the free space that other files must leave, so that the growth of the log does not make the disk
	// nearly full. It is what Reserve will be when the next snapshot is due, plus 256 MiB. On a small disk it exceeds
	// Reserve by at most three eighths of the disk, or no other file could grow at all.
	PeakReserve uint64
}

// IsNearlyFull reports whether the disk has less than its reserve.
func (s Space) IsNearlyFull() bool { return s.Free < s.Reserve }

// spaceMeter measures the data directory's disk. It is safe for concurrent use.
type spaceMeter struct {
	freeBytes    func() (n uint64, known bool)
	diskBytes    uint64 // see Storage.DiskBytes
	reserveBytes uint64 // without the part for a snapshot
	floorBytes   uint64 // what a snapshot must leave free
	triggerBytes int64  // Config.SnapshotBytes

	newestBytes     atomic.Int64 // size of the newest snapshot
	unfinishedBytes atomic.Int64 // of the snapshots that are being written
	nearlyFull      atomic.Bool  // at the last measurement
}

func (c Config) measureFreeBytes() (n uint64, known bool) {
	if c.FreeBytes != nil {
		return c.FreeBytes(), true
	}
	return FreeBytes(c.Dir)
}

func (c Config) measureDiskBytes() uint64 {
	if c.DiskBytes > 0 {
		return c.DiskBytes
	}
	measured, _ := CapacityBytes(c.Dir)
	return min(measured, math.MaxInt64) // network file systems report up to 8 EiB
}

func newSpaceMeter(cfg Config) *spaceMeter {
	m := &spaceMeter{
		freeBytes: cfg.measureFreeBytes, diskBytes: cfg.measureDiskBytes(),
		reserveBytes: logReserveBytes, floorBytes: snapshotFloorBytes, triggerBytes: int64(cfg.SnapshotBytes),
	}
	if cfg.LogStore == LogStoreWAL {
		// Space is allocated and freed by segments. One may take the disk into the reserve, and the next may be due during a
		// snapshot.
		m.reserveBytes += 2 * uint64(cfg.SegmentBytes)
		m.floorBytes += uint64(cfg.SegmentBytes)
	}
	return m
}

// measure returns the state of the disk, or false if it is unknown. The next snapshot may be larger than the newest by
// the growth of the log since then, or by that of the state: a short command can copy a large value. That growth counts
// twice: the next snapshot keeps its space, and the one after it needs as much again. A snapshot that is being written
// uses the space that was reserved for it.
func (m *spaceMeter) measure(since logGrowth) (Space, bool) {
	growth := max(int64(since.bytes), since.stateBytes)
	free, known := m.freeBytes()
	space := Space{Free: free, Reserve: m.reserveAfter(growth), PeakReserve: m.peakReserveAfter(growth)}
	m.nearlyFull.Store(known && space.IsNearlyFull())
	return space, known
}

// reserveAfter returns Space.Reserve for a growth since the newest snapshot.
func (m *spaceMeter) reserveAfter(growthBytes int64) uint64 {
	forSnapshot := max(0, m.newestBytes.Load()+2*growthBytes-m.unfinishedBytes.Load())
	return m.reserveBytes + uint64(forSnapshot)
}

// peakReserveAfter returns Space.PeakReserve for a growth since the newest snapshot.
func (m *spaceMeter) peakReserveAfter(growthBytes int64) uint64 {
	peakGrowth := max(growthBytes, m.triggerBytes, m.newestBytes.Load()) // see SnapshotTrigger.ShouldSnapshot
	peak := m.reserveAfter(peakGrowth) + logFileBytes
	if m.diskBytes == 0 {
		return peak
	}
	return min(peak, m.reserveAfter(growthBytes)+m.diskBytes/8*3)
}

// checkSpaceForSnapshot returns ErrNoSpaceForSnapshot unless a snapshot may grow by the given number of bytes.
func (m *spaceMeter) checkSpaceForSnapshot(bytes int64) error {
	if free, known := m.freeBytes(); known && free < m.floorBytes+uint64(bytes) {
		return fmt.Errorf("%w: %d MiB are free", ErrNoSpaceForSnapshot, free>>20)
	}
	return nil
}
