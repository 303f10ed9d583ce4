package nodetest

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
)

// crowdBatch is how many people log in with one entry.
const crowdBatch = 1000

// Crowd logs many people in, whose keys nobody has: person-0, person-1 and so on, each from an address of its own below
// 10.0.0.0. It is much faster than as many log-ins.
func (s *Server) Crowd(t T, n int) {
	t.Helper()
	s.Log.entry.Lock()
	defer s.Log.entry.Unlock()
	commands := make([][]byte, 0, crowdBatch)
	for i := range n {
		command, err := proto.Marshal(&fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: person(i)}})
		if err != nil {
			t.Fatalf("log person %d in: %v", i, err)
		}
		if commands = append(commands, command); len(commands) < crowdBatch && i < n-1 {
			continue
		}
		batch := batching.AppendBatch(nil, "crowd", 1, uint64(i), commands)
		entry := batching.AppendEntry(nil, s.Log.machine.FormatLevel(), s.Log.NowMS(), term, [][]byte{batch})
		if _, err := s.Log.apply(entry); err != nil {
			t.Fatalf("log people in: %v", err)
		}
		commands = commands[:0]
	}
}

func person(i int) *fsmpb.CreateSession {
	const bytesOfID = 16
	hash := sha256.Sum256(binary.BigEndian.AppendUint64(nil, uint64(i)))
	address := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff}, 10<<24|uint32(i))
	return &fsmpb.CreateSession{
		KeyHash: hash[:], Id: hash[:bytesOfID], User: fmt.Sprintf("person-%d", i), Trusted: true, Address: address,
		UserAgent: "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
		Caller:    &fsmpb.Caller{System: true},
	}
}
