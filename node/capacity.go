package node

import (
	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/node/storelog"
)

// diskOverheadBytes is the disk space that a node needs however small its state is: a log of 64 MiB, the older entries
// and free pages in its file, and the reserve that follows from such a log.
const diskOverheadBytes = 512 << 20

// measureCapacity returns this node's memory, and the space on its disk or in its external store.
func (n *Node) measureCapacity() fsm.NodeMemory {
	storeBytes := n.usableDiskBytes
	if n.config.Store != nil {
		storeBytes = n.externalStoreBytes
	}
	return fsm.NodeMemory{Node: n.NodeID(), Bytes: n.config.MemoryBytes, StoreBytes: storeBytes()}
}

// externalStoreBytes returns the memory limit of the external store, or 0 if it has none.
func (n *Node) externalStoreBytes() int64 {
	if bytes := n.config.Store.CapacityBytes(); bytes != storelog.Unlimited {
		return bytes
	}
	return 0
}

// usableDiskBytes returns the disk space for the files that grow with the state, or 0 if it is unknown.
func (n *Node) usableDiskBytes() int64 {
	size := n.raft.DiskBytes()
	return size - min(diskOverheadBytes, size/2)
}
