package fsm_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// The time of a garbage collection grows with the number of objects. The test is not parallel, because it counts them.
func TestSmallCollections_TakeAtMostOneObjectEach(t *testing.T) {
	const keys = 2000
	const minBucketObjects, maxBucketObjects = keys / 24, keys / 2 // fewer would mean that FLUSHDB has not freed them
	long := strings.Repeat("x", 65)
	for _, add := range []string{"sadd %d %s", "rpush %d %s", "hset %d f %s", "zadd %d 1 %s", "xadd %d * f %s"} {
		for element, maxObjects := range map[string]int64{"x": maxBucketObjects, long: maxBucketObjects + keys} {
			if strings.HasPrefix(add, "xadd") { // its header alone nearly fills a record
				maxObjects = maxBucketObjects + keys
			}
			a := newShop(t, fsm.Options{})
			for i := range keys {
				a.doAll(fmt.Sprintf(add, i, element))
			}
			before := testutil.LiveHeapObjects()
			a.doAll("flushdb")
			if got := before - testutil.LiveHeapObjects(); got < minBucketObjects || got > maxObjects {
				t.Errorf("%q with %d bytes: %d keys take %d objects, want %d to %d",
					add, len(element), keys, got, minBucketObjects, maxObjects)
			}
			runtime.KeepAlive(a)
		}
	}
}

// Each read of a small collection builds a copy of it.
func TestSmallCollections_CountTowardsMemoryOfRead(t *testing.T) {
	t.Parallel()
	const keys, elementBytes = 20_000, 1700 // more than 32 MiB
	a := newShop(t, fsm.Options{})
	names := make([]string, keys)
	for i := range names {
		names[i] = fmt.Sprint("key", i)
		a.done(operation("rpush", names[i], strings.Repeat("x", elementBytes)))
	}
	got := a.dryRunUnlocked(transaction(0, operation("mget", names...)))
	if !strings.Contains(fmt.Sprint(got.Err), "32 MiB") {
		t.Errorf("MGET: got error %v, want the limit of memory", got.Err)
	}
	got = a.dryRunUnlocked(transaction(0, operation("exists", names...)))
	if got.Err != nil || got.Replies[0].Int != keys {
		t.Errorf("EXISTS, which needs no content: got %v, %v", got.Replies, got.Err)
	}
}

// A framework profile finds the user of a plain key only in a keyspace.Hash.
func TestKeyInfo_UnpacksSmallHash(t *testing.T) {
	t.Parallel()
	a := newShop(t, fsm.Options{})
	a.doAll("hset key user alice")
	got := a.m.KeyInfo(a.name, 0, "key").Value
	if _, isHash := got.(keyspace.Hash); !isHash {
		t.Errorf("got a %T, want a keyspace.Hash", got)
	}
}
