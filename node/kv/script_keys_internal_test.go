package kv

import (
	"slices"
	"strconv"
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

func (c *contendedKeys) keysNamed(names string) (keys scriptKeys) {
	for name := range strings.FieldsSeq(names) {
		keys = c.appendKey(keys, name)
	}
	return keys
}

func (c *contendedKeys) queueNamed(application byte, name string) scriptQueueName {
	return scriptQueueName{session.KeyHash{application}, c.keysNamed(name)[0]}
}

const shop, blog = 0, 1

func TestContendedKeys_DeclaredBy(t *testing.T) {
	t.Parallel()
	c := newContendedKeys()
	for args, want := range map[string]string{
		"2 eve total":   "eve total",
		"2 eve eve":     "eve",
		"1 eve total":   "eve",
		"0 total":       "",
		"":              "",
		"3 eve total":   "",
		"-1 eve total":  "",
		"two eve total": "",
		"65 " + strings.Repeat("eve ", maxQueueKeys) + "total": "eve",
	} {
		if got := c.declaredBy(evalWith(args)); !slices.Equal(got, c.keysNamed(want)) {
			t.Errorf("%q: got %v, want the keys %q", args, got, want)
		}
	}
}

func TestContendedKeys_KeepsLeadingKeysOfScript(t *testing.T) {
	t.Parallel()
	c := newContendedKeys()
	var keys scriptKeys
	for i := range 2 * maxQueueKeys {
		keys = c.appendKey(keys, strconv.Itoa(i))
	}
	if len(keys) != maxQueueKeys {
		t.Errorf("got %d keys, want %d", len(keys), maxQueueKeys)
	}
}

func TestContendedKeys_BestQueue(t *testing.T) {
	t.Parallel()
	c := newContendedKeys()
	c.add(c.queueNamed(shop, "ann"), c.keysNamed("ann total"))
	c.add(c.queueNamed(shop, "bob"), c.keysNamed("total daily"))
	c.add(c.queueNamed(blog, "posts"), c.keysNamed("posts"))
	for _, test := range []struct{ current, keys, want string }{
		{"eve", "eve total", "total"},
		{"ann", "ann total", "total"},
		{"eve", "daily ann", "daily"},
		{"bob", "daily", "bob"},
		{"eve", "other eve", "eve"},
		{"eve", "eve posts", "eve"},
		{"eve", "", "eve"},
	} {
		if c.bestQueue(c.queueNamed(shop, test.current), c.keysNamed(test.keys)) != c.queueNamed(shop, test.want) {
			t.Errorf("%q in the queue of %q: got another queue than that of %q", test.keys, test.current, test.want)
		}
	}
}

// Scripts that no longer conflict must commit in parallel again.
func TestContendedKeys_AreForgotten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newContendedKeys()
		expectAfter := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if c.bestQueue(c.queueNamed(shop, "eve"), c.keysNamed("eve total")) != c.queueNamed(shop, want) {
				t.Errorf("after %v: got another queue than that of %q", d, want)
			}
		}
		resolved := c.add(c.queueNamed(shop, "ann"), c.keysNamed("ann total"))
		expectAfter(time.Minute, "total")
		resolved()
		expectAfter(contentionMemory-1, "total")
		expectAfter(1, "eve")
		if len(c.conflicts) > 0 {
			t.Errorf("got %d remaining keys, want none", len(c.conflicts))
		}
	})
}
