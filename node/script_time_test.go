package node_test

import (
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const (
	// slidingWindowScript admits ARGV[1] requests, and names each by its time.
	slidingWindowScript = `local t = redis.call('TIME')
		if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
		redis.call('ZADD', KEYS[1], t[1], t[1] .. t[2])
		return 1`
	// appendTimeScript appends the time in microseconds to a list.
	appendTimeScript = `local t = redis.call('TIME')
		return redis.call('RPUSH', KEYS[1], t[1] .. string.format('%06d', t[2]))`
)

// scriptLoad is a number of connections, spread over three nodes, that each send one pipeline of a script.
type scriptLoad struct {
	name                  string
	connections, requests int
}

// maxShedScripts bounds how often one connection sends a script again.
const maxShedScripts = 120

// run returns the sum of the scripts' replies. A busy machine sheds some of the scripts, which are then sent again. The
// callers count the scripts' effects, so they notice a shed script that was executed.
func (l scriptLoad) run(t *testing.T, connect func(node int) contract.Keyspace, evalArgs ...string) int64 {
	t.Helper()
	eval := contract.Transaction{Commands: []contract.Command{{Name: "eval", Args: evalArgs}}}
	var sum atomic.Int64
	var clients sync.WaitGroup
	start := make(chan struct{})
	for i := range l.connections {
		conn := connect(i % 3)
		clients.Go(func() {
			<-start
			shed := 0
			for pipeline := slices.Repeat([]contract.Transaction{eval}, l.requests); len(pipeline) > 0; {
				for _, r := range conn.Exec(t.Context(), pipeline) {
					if errors.Is(r.Err, fairqueue.ErrShed) && shed < maxShedScripts {
						shed++
						time.Sleep(time.Second) // a client's backoff
						break
					}
					if r.Err != nil || r.Replies[0].Kind == keyspace.KindError {
						t.Errorf("%s: got %+v", l.name, r)
						return
					}
					sum.Add(r.Replies[0].Int)
					pipeline = pipeline[1:]
				}
			}
		})
	}
	close(start)
	clients.Wait()
	return sum.Load()
}

func TestScript_TimeIncreasesInCommitOrder(t *testing.T) {
	t.Parallel()
	connect := startCluster(t, 3, nil).application(t)
	for _, load := range []scriptLoad{{"pipeline", 1, 400}, {"connections", 40, 1}, {"pipelines", 40, 10}} {
		total := load.connections * load.requests
		limit := total / 4
		admitted := load.run(t, connect, slidingWindowScript, "1", "window:"+load.name, strconv.Itoa(limit))
		if admitted != int64(limit) {
			t.Errorf("%s: the limiter admitted %d of %d requests, want %d", load.name, admitted, total, limit)
		}

		list := "times:" + load.name
		load.run(t, connect, appendTimeScript, "1", list)
		read := contract.Transaction{Commands: []contract.Command{{Name: "lrange", Args: []string{list, "0", "-1"}}}}
		r := connect(0).Exec(t.Context(), []contract.Transaction{read})[0]
		if r.Err != nil || len(r.Replies[0].Elems) != total {
			t.Fatalf("%s: got %+v, want %d times", load.name, r, total)
		}
		times := r.Replies[0].Elems
		for i := 1; i < total; i++ {
			if times[i].Str <= times[i-1].Str {
				t.Errorf("%s: script %d saw %s after %s", load.name, i, times[i].Str, times[i-1].Str)
				break
			}
		}
	}
}

// Source: Redis 8.8.0, whose clock stands still from the start of EXEC to its end.
func TestScript_TimeIsConstantInTransaction(t *testing.T) {
	t.Parallel()
	conn := startCluster(t, 1, nil).application(t)(0)
	eval := contract.Command{Name: "eval", Args: []string{appendTimeScript, "1", "times"}}
	read := contract.Command{Name: "lrange", Args: []string{"times", "0", "-1"}}
	r := conn.Exec(t.Context(), []contract.Transaction{{Commands: []contract.Command{eval, eval, read}}})[0]
	if r.Err != nil || len(r.Replies[2].Elems) != 2 {
		t.Fatalf("got %+v, want two times", r)
	}
	if times := r.Replies[2].Elems; times[0].Str != times[1].Str {
		t.Errorf("the scripts saw %s and %s, want the same time", times[0].Str, times[1].Str)
	}
}
