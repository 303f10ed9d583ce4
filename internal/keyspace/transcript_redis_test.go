//go:build integration

package keyspace_test

import (
	"flag"
	"net"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

var record = flag.Bool("record", false, "rewrite testdata/*.txt with the replies of Redis")

func TestTranscripts_MatchRedis(t *testing.T) {
	conn, err := net.Dial("tcp", redistest.StartReference(t))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	client := keyspacetest.NewClient(conn)
	run := func(command []string) (reply keyspace.Reply, events []string) {
		const end = "end of the notifications"
		if err := client.Send(command, []string{"ECHO", end}); err != nil {
			t.Fatal(err)
		}
		for {
			switch r, err := client.Receive(); {
			case err != nil:
				t.Fatal(err)
			case r.Str == end:
				return reply, events
			case r.Kind == keyspace.KindPush && r.Elems[0].Str == "pmessage":
				_, event, _ := strings.Cut(r.Elems[2].Str, ":")
				events = append(events, event+":"+r.Elems[3].Str)
			default:
				reply = r
			}
		}
	}
	for _, setup := range []string{"HELLO 3", "CONFIG SET notify-keyspace-events EA", "PSUBSCRIBE *"} {
		run(strings.Fields(setup))
	}
	for _, file := range transcripts(t) {
		run([]string{"FLUSHALL"})
		replay(t, file, *record, run)
	}
}
