package link

import "fmt"

// ConnPurpose specifies what a connection is for. The handshake fixes and authenticates it.
type ConnPurpose byte

// The purposes of a connection.
const (
	// PurposeRaft carries the Raft stream. Both sides must belong to the same cluster.
	PurposeRaft ConnPurpose = 1
	// PurposeRPC carries calls between members of one cluster.
	PurposeRPC ConnPurpose = 2
	// PurposeBootstrap carries bootstrap and join calls. It is the only purpose that needs no common cluster id. The peers
	// still authenticate with the gossip key or certificates.
	PurposeBootstrap ConnPurpose = 3
)

// String returns the purpose's name as it appears in logs.
func (p ConnPurpose) String() string {
	switch p {
	case PurposeRaft:
		return "raft"
	case PurposeRPC:
		return "rpc"
	case PurposeBootstrap:
		return "bootstrap"
	}
	return fmt.Sprintf("purpose %d", byte(p))
}

func (p ConnPurpose) isValid() bool { return p >= PurposeRaft && p <= PurposeBootstrap }

// Identity identifies a node in the handshake. Both ids are printable ASCII of at most MaxIDBytes.
type Identity struct {
	NodeID    string // generated once and kept with the data
	ClusterID string // "" before bootstrap
}

// MaxIDBytes bounds a node id and a cluster id.
const MaxIDBytes = 128

// isValid reports whether the ids can be sent, compared and logged as they are.
func (i Identity) isValid() bool {
	return i.NodeID != "" && isPrintableID(i.NodeID) && isPrintableID(i.ClusterID)
}

func isPrintableID(id string) bool {
	if len(id) > MaxIDBytes {
		return false
	}
	for _, b := range []byte(id) {
		if b <= ' ' || b > '~' {
			return false
		}
	}
	return true
}
