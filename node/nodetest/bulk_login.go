package nodetest

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
)

// populateBatchSize is the number of sessions per entry.
const populateBatchSize = 1000

// Populate creates one session each for n numbered users, each with its own address in 10.0.0.0/8. Their keys are
// unknown. It is much faster than n logins.
func (s *Server) Populate(t T, n int) {
	t.Helper()
	s.Log.entry.Lock()
	defer s.Log.entry.Unlock()
	commands := make([][]byte, 0, populateBatchSize)
	for i := range n {
		command, err := proto.Marshal(&fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: syntheticSession(i)}})
		if err != nil {
			t.Fatalf("encode session %d: %v", i, err)
		}
		if commands = append(commands, command); len(commands) < populateBatchSize && i < n-1 {
			continue
		}
		batch := batching.AppendEncodedBatch(nil, "crowd", 1, uint64(i), commands)
		entry := batching.AppendEncodedEntry(nil, s.Log.machine.FormatLevel(), s.Log.NowMS(), term, [][]byte{batch})
		if _, err := s.Log.apply(entry); err != nil {
			t.Fatalf("create sessions: %v", err)
		}
		commands = commands[:0]
	}
}

func syntheticSession(i int) *fsmpb.CreateSession {
	const bytesOfID = 16
	hash := sha256.Sum256(binary.BigEndian.AppendUint64(nil, uint64(i)))
	address := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff}, 10<<24|uint32(i))
	return &fsmpb.CreateSession{
		KeyHash: hash[:], Id: hash[:bytesOfID], User: fmt.Sprintf("user-%d", i), Trusted: true, Address: address,
		UserAgent: "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
		Caller:    &fsmpb.Caller{System: true},
	}
}
