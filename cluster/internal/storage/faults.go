package storage

// WriteOp names a kind of disk write, for Faults, errors and logs.
type WriteOp string

// The disk writes of a node.
const (
	OpAppend        WriteOp = "append to the log"
	OpDelete        WriteOp = "delete from the log"
	OpState         WriteOp = "save the term and vote"
	OpSnapshotWrite WriteOp = "write a snapshot"
	OpSnapshotSync  WriteOp = "sync a snapshot"
)

// FaultInjector lets a test intercept disk writes. Both methods run as part of the write, so they can block (a hung
// disk) or sleep (a slow one). They are called concurrently.
type FaultInjector interface {
	// BeforeWrite is called before a write. An error fails the write and nothing of it reaches the disk.
	BeforeWrite(op WriteOp) error
	// AfterWrite is called after the write has reached the disk. An error fails the write anyway, like a failed fsync that
	// leaves the disk's content unknown.
	AfterWrite(op WriteOp) error
}

// noFaults injects no faults.
type noFaults struct{}

func (noFaults) BeforeWrite(WriteOp) error { return nil }
func (noFaults) AfterWrite(WriteOp) error  { return nil }
