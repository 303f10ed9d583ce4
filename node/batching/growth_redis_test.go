//go:build integration

package batching_test

import (
	"net"
	"slices"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/keyspacetest"
	"github.com/hydrastore/hydrastore/node/batching"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

func TestCanGrowStoredData_MatchesDenyOOMOfRedis(t *testing.T) {
	t.Parallel()
	conn, err := net.Dial("tcp", redistest.StartReference(t))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	redis, machine := keyspacetest.NewClient(conn), fsm.New(fsm.Options{})
	for _, command := range keyspace.Commands() {
		if command.Name == "delifeq" { // only Valkey has it
			continue
		}
		replies, err := redis.Do([]string{"COMMAND", "INFO", command.Name})
		if err != nil || len(replies[0].Elems[0].Elems) < 3 {
			t.Fatalf("COMMAND INFO %s: got %v and %v", command.Name, replies, err)
		}
		flags := replies[0].Elems[0].Elems[2].Elems
		want := slices.ContainsFunc(flags, func(flag keyspace.Reply) bool { return flag.Str == "denyoom" }) ||
			slices.Contains([]string{"rename", "renamenx", "smove"}, command.Name)
		transact := &fsmpb.Transact{Transactions: []*fsmpb.Transaction{
			{Operations: []*fsmpb.Operation{{Name: command.Name}}},
		}}
		got := batching.CanGrowStoredData(&fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: transact}}, machine)
		if got != want {
			t.Errorf("%s: got %v, want %v", command.Name, got, want)
		}
	}
}
