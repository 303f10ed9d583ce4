// Package mem provides the containers of the replicated state. Except for Map, they hold no pointers per record, so the
// garbage collector does not scan them, and they identify records by slots of 32 bits, where 0 means none.
//
// A snapshot freezes a container by copying its list of chunk pointers. Methods that write take snapshotGen, the
// generation of the newest running snapshot (0 = none), and copy or retain the memory that a snapshot may still read.
// One goroutine writes; readers need the caller's lock, except on frozen copies. The zero value of each container is
// empty.
package mem
