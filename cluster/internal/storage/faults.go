package storage

// Op names a kind of disk write, for Faults, errors and logs.
type Op string

// The disk writes of a node.
const (
	OpAppend        Op = "append to the log"
	OpDelete        Op = "delete from the log"
	OpState         Op = "save the term and vote"
	OpSnapshotWrite Op = "write a snapshot"
	OpSnapshotSync  Op = "finish a snapshot"
)

// Faults lets a test intercept disk writes. Both methods run as part of the write, so they can block (a hung disk) or
// sleep (a slow one). They are called concurrently.
type Faults interface {
	// BeforeWrite is called before a write. An error fails the write and nothing of it reaches the disk.
	BeforeWrite(op Op) error
	// AfterWrite is called after the write has reached the disk. An error fails the write anyway, like a failed fsync that
	// leaves the disk's content unknown.
	AfterWrite(op Op) error
}

// noFaults injects no faults.
type noFaults struct{}

func (noFaults) BeforeWrite(Op) error { return nil }
func (noFaults) AfterWrite(Op) error  { return nil }
