package events_test

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/events"
)

// BenchmarkLogins applies logins and logouts as a Raft follower does, with and without buffering their events. There
// are no subscribers. On a busy machine, compare the CPU time of the two:
//
//	go test -c ./node/events && time ./events.test -test.run '^$' -test.bench Logins/events=true -test.benchtime 60000x
func BenchmarkLogins(b *testing.B) {
	for _, kept := range []bool{false, true} {
		b.Run(fmt.Sprintf("events=%v", kept), func(b *testing.B) {
			const batch = 200
			m := fsm.New(fsm.Options{Events: kept, Awaited: func(uint64, string, uint64) bool { return false }})
			buffer := events.New(events.DefaultBytes)
			b.ReportAllocs()
			for i := 0; i < b.N; i += batch {
				b.StopTimer()
				entry := loginLogoutEntry(b, i, batch)
				b.StartTimer()
				applied, err := m.Apply(uint64(i+1), 1, entry)
				if err != nil || applied.Batches[0].Results[0].Rejection != nil {
					b.Fatal(err, applied)
				}
				if kept {
					buffer.AppendEntry(applied.Index, applied.ClockMS, applied.Events)
				}
			}
		})
	}
}

// loginLogoutEntry returns an entry in which n users log in and out.
func loginLogoutEntry(b *testing.B, first, n int) []byte {
	b.Helper()
	system := &fsmpb.Caller{System: true}
	var commands []*fsmpb.Command
	for i := first; i < first+n; i++ {
		key, id := make([]byte, 32), make([]byte, 16)
		binary.BigEndian.PutUint64(key, uint64(i))
		binary.BigEndian.PutUint64(id, uint64(i))
		commands = append(commands, &fsmpb.Command{Kind: &fsmpb.Command_CreateSession{CreateSession: &fsmpb.CreateSession{
			KeyHash: key, Id: id, User: fmt.Sprint("user-", i%1000), Trusted: true, Caller: system,
			Address:   []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 192, 0, 2, byte(i)},
			UserAgent: "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
		}}}, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: &fsmpb.RevokeSession{
			KeyHash: key, Caller: system,
		}}})
	}
	entry := &fsmpb.Entry{
		FormatLevel: 1, ClockMs: start, Epoch: 1,
		Batches: []*fsmpb.Batch{{OriginNode: "n1", Incarnation: 1, Number: 1, Commands: commands}},
	}
	data, err := entry.MarshalVT()
	if err != nil {
		b.Fatal(err)
	}
	return data
}
