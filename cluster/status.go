package cluster

import "time"

// Suffrage specifies whether a member votes.
type Suffrage string

// Suffrage values.
const (
	Voter    Suffrage = "voter"
	NonVoter Suffrage = "nonvoter"
)

// State is a node's lifecycle state.
type State string

// The states of a node.
const (
	// StateStarting means that the node has no cluster yet and is probing for peers.
	StateStarting State = "starting"
	// StateJoining means that the node knows its cluster but is not in its configuration yet.
	StateJoining State = "joining"
	// StateFollower means that the node is a member and follows, or waits for, a leader.
	StateFollower State = "follower"
	// StateCandidate means that the node has started an election.
	StateCandidate State = "candidate"
	// StateLeader means that the node is the Raft leader. It may not yet have applied the entry that announces its
	// leadership (see Cluster.LeaderEpoch).
	StateLeader State = "leader"
	// StateRemoved means that the cluster has removed this node. It can rejoin with an empty data directory.
	StateRemoved State = "removed"
	// StateClosed means that the node was shut down or stopped by a fatal error.
	StateClosed State = "closed"
)

// Member is a node of the cluster: a server of the Raft configuration and the record it announced.
type Member struct {
	// ID is the node id. It never changes and is never reused.
	ID string
	// Name is the node's human-readable name.
	Name string
	// PeerAddress, APIAddress and GossipAddress are the node's advertised addresses.
	PeerAddress   string
	APIAddress    string
	GossipAddress string
	// SentinelAddress is the node's announced Config.SentinelAddress.
	SentinelAddress string
	// FormatLevel is the highest format level the node supports; 0 = not yet
	// announced.
	FormatLevel uint32
	// SharedSettings is the node's announced Config.SharedSettings.
	SharedSettings string
	// Suffrage specifies whether the node votes.
	Suffrage Suffrage
	// Leader is true if the local node believes that this member is the leader.
	Leader bool
	// Self is true for the local node.
	Self bool
	// Alive is true if gossip reports the member alive or the local node had recent contact with it. It may be out of
	// date.
	Alive bool
	// LastSeen is the local node's last contact with the member, or zero if there was none since it started.
	LastSeen time.Time
	// Healthy is true if the member is alive, nearly caught up, and acknowledging appends. Only the leader knows that; on
	// other nodes it equals Alive.
	Healthy bool
	// Term and LastIndex describe the member's last log entry, as last reported to the leader. On other nodes they are 0,
	// except for the local node.
	Term      uint64
	LastIndex uint64
}

// Status is this node's view of itself and of the cluster.
type Status struct {
	NodeID      string
	Name        string
	Incarnation uint64 // number of starts
	ClusterID   string // "" before bootstrap
	State       State
	Reason      string // what the node is waiting for, or why it cannot continue; may be empty

	LeaderID string // "" if none is known
	Epoch    uint64 // of the newest applied established entry
	Term     uint64 // Raft's current term

	CommitIndex   uint64
	AppliedIndex  uint64
	FirstIndex    uint64 // first entry in this node's log
	LastIndex     uint64 // last entry in this node's log
	SnapshotIndex uint64

	// LastContact is the time since the last contact with the leader: 0 on the leader, -1 if there was none.
	LastContact time.Duration

	Voter   bool
	Members []Member
}
