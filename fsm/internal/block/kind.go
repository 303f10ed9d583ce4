package block

import "strconv"

// RecordKind is the type of the records in a block.
type RecordKind uint8

// The kinds in the order of a snapshot, with their messages in package fsmpb. They are part of the schema.
const (
	Header      RecordKind = iota + 1 // SnapshotHeader
	Chunks                            // StagedChunk
	Users                             // SnapshotUser
	Sessions                          // SnapshotSession
	Keys                              // StoredKey
	Tombstones                        // Tombstone
	Idempotency                       // ExpiringRecord, as are the rest
	Attempts
	KnownNetworks
	UsedChallenges
	LogoutTokens
	SetupLinks
	SeenUsers
	KindCount = iota // the number of kinds above

	trailer RecordKind = 255
)

var kindNames = [...]string{
	Header: "header", Chunks: "chunk", Users: "user", Sessions: "session", Keys: "plain key", Tombstones: "tombstone",
	Idempotency: "idempotency", Attempts: "throttle counter", KnownNetworks: "known network",
	UsedChallenges: "used challenge", LogoutTokens: "logout token", SetupLinks: "setup link", SeenUsers: "seen user",
}

// String returns the name of the kind for error messages, or its number.
func (k RecordKind) String() string {
	if k == 0 || int(k) >= len(kindNames) {
		return strconv.Itoa(int(k))
	}
	return kindNames[k]
}
