package session

import "time"

// ClusterStatus is one node's view of the cluster.
type ClusterStatus struct {
	ClusterID   string
	NodeID      string // the responding node
	LeaderID    string // "" = none known
	Term        uint64
	CommitIndex uint64
	Applied     uint64 // by the responding node
	FormatLevel uint32
	Time        time.Time // of the last log entry
	Sessions    int
	SessionsOf  string // the node whose Sessions are counted; "" = all of the cluster
	Healthy     bool
	Failures    int // servers that can fail without losing quorum
	// Phase specifies whether the cluster is serving. PhaseSince is when the phase began; zero while open.
	Phase      MigrationPhase
	PhaseSince time.Time
	Members    []Member
	// MemoryBytes is the size of the replicated data, as counted for memory limits. MemoryBudgetBytes is its limit; 0 =
	// not determined yet.
	MemoryBytes, MemoryBudgetBytes int64
	// UserMemoryBytes is the part of MemoryBytes that users and the sessions of the HTTP API hold. UserMemoryBudgetBytes
	// is its limit: the part of the budget that the applications' quotas leave.
	UserMemoryBytes, UserMemoryBudgetBytes int64
	// Shed names the applications and users that have overloaded the responding node in the last five minutes, at most
	// ten, with the highest count first.
	Shed []ShedRequests
}

// ShedRequests counts the requests of one application or user that a node rejected because they exceeded their share.
type ShedRequests struct {
	Application, User string // at most one is set; neither for clients without a key and for the node itself
	Count             uint64 // since five minutes passed without one
	LastAt            time.Time
}

// NonVoter is the Role of a Member without a vote, whose loss does not affect quorum.
const NonVoter = "non-voter"

// Peer is the Role of every Member when the servers share a store and there is no leader.
const Peer = "peer"

// Alive is the State of a reachable Member.
const Alive = "alive"

// Member is one server of the cluster.
type Member struct {
	ID            string
	Name          string
	PeerAddress   string
	APIAddress    string
	GossipAddress string
	Role          string // leader, follower, NonVoter or Peer
	Healthy       bool
	// Alive if it responds to the leader, or to this node when there is no leader; otherwise unreachable
	State       string
	Applied     uint64        // last known; 0 = unknown
	Lag         uint64        // entries behind the commit index; 0 when Applied is unknown
	LastContact time.Duration // since its last response to the leader; -1 = unknown or the leader itself
	DiskFree    *uint64       // free bytes on the disk of its data directory; nil = unknown or no disk
	Version     string
	FormatLevel uint32

	SentinelAddress string // host:port of its Redis Sentinel port; "" = none
}

// LeftUnknown in ResealResult.Left means that the number of values still to be re-encrypted is not tracked.
// Re-encryption is then complete after a full pass that finds nothing, once all servers have the current passphrase.
const LeftUnknown = -1

// ResealResult is the result of Reseal. NextCursor is empty on the last page.
type ResealResult struct {
	Count      int // values resealed
	Left       int // values still sealed under earlier passphrases, cluster-wide, or LeftUnknown
	NextCursor string
	ResponseMeta
}
