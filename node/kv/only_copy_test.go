package kv_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func newServerWithApplication(t *testing.T) (*nodetest.Server, contract.Keyspace) {
	t.Helper()
	s := nodetest.New(t, nodetest.Options{})
	created, err := s.CreateApplication(t.Context(), operator, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	k, err := s.OpenKeyspace(t.Context(), contract.Call{Key: created.Key}, "")
	if err != nil {
		t.Fatal(err)
	}
	return s, k
}

func execCommands(ctx context.Context, k contract.Keyspace, commands string) contract.TransactionResult {
	return k.Exec(ctx, []contract.Transaction{parseTransaction(commands)})[0]
}

// parseTransaction takes commands that are separated by semicolons.
func parseTransaction(commands string) (tx contract.Transaction) {
	for command := range strings.SplitSeq(commands, ";") {
		words := strings.Fields(command)
		tx.Commands = append(tx.Commands, contract.Command{Name: words[0], Args: words[1:]})
	}
	return tx
}

// execSlowly runs a transaction whose commit outlasts nodetest's request timeout of a minute. The keys list, set, zset
// and string hold "job".
func execSlowly(
	ctx context.Context, t *testing.T, commitTime time.Duration, commands string,
) contract.TransactionResult {
	t.Helper()
	s, k := newServerWithApplication(t)
	const fill = "rpush list job; sadd set job; zadd zset 1 job; set string job"
	if err := execCommands(t.Context(), k, fill).Err; err != nil {
		t.Fatal(err)
	}
	s.Log.SetCommitTime(commitTime)
	defer time.Sleep(2 * commitTime) // in the bubble's time: lets the commit finish
	return execCommands(ctx, k, commands)
}

func TestOnlyCopy_IsDeliveredAfterTheDeadline(t *testing.T) {
	t.Parallel()
	all := []string{
		"lpop list", "rpop list", "lmpop 1 list left", "blpop list 1", "brpop list 1", "blmpop 1 1 list left",
		"lmove list to left left", "blmove list to left left 1", "rpoplpush list to", "brpoplpush list to 1", "spop set",
		"zpopmin zset", "zpopmax zset", "zmpop 1 zset min", "bzpopmin zset 1", "bzpopmax zset 1", "bzmpop 1 1 zset min",
		"getdel string", "getset string next", "set string next GET",
		"incr count; lpop list", "lrange list 0 9; ltrim list 10 -1",
		"eval return(redis.call('lpop',KEYS[1])) 1 list",
		"eval return{redis.call('get',KEYS[1]),redis.call('del',KEYS[1])} 1 string",
	}
	for _, command := range keyspace.Commands() {
		if strings.Contains(command.Name, "pop") && !strings.Contains("\n"+strings.Join(all, "\n"), "\n"+command.Name+" ") {
			t.Errorf("%s has no case", command.Name)
		}
	}
	for _, commands := range all {
		synctest.Test(t, func(t *testing.T) {
			if got := execSlowly(t.Context(), t, 85*time.Second, commands); !strings.Contains(fmt.Sprint(got.Replies), "job") {
				t.Errorf("%s: got %v and %v, want the job", commands, got.Replies, got.Err)
			}
		})
	}
}

func TestOnlyCopy_WaitIsBounded(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		commands              string
		commitTime, stopAfter time.Duration
	}{
		"another write":    {"set string get; del list", 65 * time.Second, time.Hour},
		"beyond the bound": {"lpop list", 95 * time.Second, time.Hour},
		"the server stops": {"lpop list", 80 * time.Second, 70 * time.Second},
		"during a script":  {"eval return(redis.call('lpop',KEYS[1])) 1 list", 80 * time.Second, 70 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			server, stop := context.WithTimeout(t.Context(), test.stopAfter)
			defer stop()
			got := execSlowly(contract.WithDelivery(server), t, test.commitTime, test.commands)
			if session.CodeOf(got.Err) != session.CodeOutcomeUnknown {
				t.Errorf("%s: got %v and %v, want an unknown outcome", name, got.Replies, got.Err)
			}
		})
	}
}
