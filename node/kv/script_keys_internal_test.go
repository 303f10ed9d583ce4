package kv

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// evalWith returns a transaction of one EVAL. args are its number of keys and the following arguments.
func evalWith(args string) contract.Transaction {
	eval := contract.Command{Name: "eval", Args: strings.Fields("script " + args)}
	return contract.Transaction{Commands: []contract.Command{eval}}
}

func TestContendedKeys_ChooseQueue(t *testing.T) {
	t.Parallel()
	var shop, blog session.KeyHash
	blog[0] = 1
	c := newContendedKeys()
	c.add(shop, evalWith("2 ann total"))
	c.add(shop, evalWith("3 bob total daily"))
	c.add(blog, evalWith("1 posts"))
	for args, want := range map[string]string{
		"2 eve total":   "total",
		"2 ann total":   "total",
		"2 daily ann":   "daily",
		"2 eve other":   "eve",
		"2 eve posts":   "eve",
		"1 eve total":   "eve",
		"0 total":       "",
		"":              "",
		"3 eve total":   "",
		"-1 eve total":  "",
		"two eve total": "",
		"17 " + strings.Repeat("eve ", maxQueueKeys) + "total": "eve",
	} {
		if got := c.queueOf(shop, evalWith(args)); got != (scriptQueueName{shop, want}) {
			t.Errorf("%q: got the queue of %q, want %q", args, got.key, want)
		}
	}
}

// Scripts that no longer conflict must commit in parallel again.
func TestContendedKeys_AreForgotten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var shop session.KeyHash
		c := newContendedKeys()
		expectAfter := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := c.queueOf(shop, evalWith("2 eve total")).key; got != want {
				t.Errorf("got the queue of %q, want %q", got, want)
			}
		}
		resolved := c.add(shop, evalWith("2 ann total"))
		expectAfter(time.Minute, "total")
		resolved()
		expectAfter(contentionMemory-1, "total")
		expectAfter(1, "eve")
		if len(c.conflicts) > 0 {
			t.Errorf("got %d remaining keys, want none", len(c.conflicts))
		}
	})
}
