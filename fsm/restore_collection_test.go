package fsm_test

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// addMembers adds count members to a hash, set or sorted set. Scores repeat, and one name in a hundred is long.
func (a *shop) addMembers(command, key string, count int) {
	a.t.Helper()
	for first := 0; first < count; first += 500 {
		args := []string{key}
		for i := first; i < min(first+500, count); i++ {
			name := fmt.Sprint("m", i)
			if i%100 == 0 {
				name += strings.Repeat("x", 100)
			}
			switch command {
			case "hset":
				args = append(args, name, "value")
			case "sadd":
				args = append(args, name)
			case "zadd":
				args = append(args, strconv.Itoa(i/3), name)
			}
		}
		a.done(operation(command, args...))
	}
}

func TestRestore_CollectionsOfManyRecordsEqualOriginals(t *testing.T) {
	t.Parallel()
	for add, scan := range map[string]string{"hset": "hscan", "sadd": "sscan", "zadd": "zscan"} {
		t.Run(add, func(t *testing.T) {
			t.Parallel()
			a := newShop(t, fsm.Options{})
			var reads []*fsmpb.Operation
			for _, count := range []int{512, 513, 1500, 5000} {
				key := fmt.Sprint("key:", count)
				a.addMembers(add, key, count)
				a.done(operation("pexpire", key, strconv.Itoa(1000*count)))
				reads = append(reads, operation("pexpiretime", key))
				if count > 512 { // a smaller sorted set is scanned in no defined order
					reads = append(reads, operation(scan, key, "0", "count", "10000"))
				}
			}
			want, wantBytes := a.dryRunUnlocked(transaction(1, reads...)), a.m.MemoryBytes()
			wantSnapshot := snapshotOf(t, a.m)
			if len(want.Replies) != len(reads) {
				t.Fatalf("got %+v, want %d replies", want, len(reads))
			}
			a.reinstall()
			if got := a.dryRunUnlocked(transaction(1, reads...)); !reflect.DeepEqual(got.Replies, want.Replies) {
				t.Error("the restored keys have other members or expiries")
			}
			if !bytes.Equal(snapshotOf(t, a.m), wantSnapshot) || a.m.MemoryBytes() != wantBytes {
				t.Errorf("the restored state differs; it counts %d bytes, want %d", a.m.MemoryBytes(), wantBytes)
			}
		})
	}
}

func TestRestore_RejectsInvalidContinuationOfCollection(t *testing.T) {
	t.Parallel()
	type record = fsmpb.StoredKey
	repeatName := func(m *record) { m.Elements[2] = []byte("m1") }
	for _, c := range []struct {
		command string
		change  func(*record)
		want    string
	}{
		{"sadd", repeatName, "duplicate element"},
		{"sadd", func(m *record) { m.Elements = slices.Insert(m.Elements, 0, m.Elements[0]) }, "duplicate element"},
		{"hset", repeatName, "duplicate element"},
		{"zadd", repeatLastMember, "duplicate element"},
		{"zadd", func(m *record) { m.Elements[1] = []byte(keyspace.ScoreElement(-1)) }, "out of order"},
		{"zadd", func(m *record) { m.Elements[1] = []byte(keyspace.ScoreElement(math.NaN())) }, "elements"},
		{"zadd", func(m *record) { m.Elements = m.Elements[1:] }, "wrong number of elements"},
		{"zadd", func(m *record) { m.Offset += 2 }, "offset"},
		{"zadd", func(m *record) { m.Offset -= 2 }, "offset"},
		{"zadd", func(m *record) { m.Db++ }, "offset"},
		{"zadd", func(m *record) { m.Name[0]++ }, "offset"},
		{"zadd", func(m *record) { m.Application = "other" }, "application"},
		{"zadd", func(m *record) { m.ExpireAt = -1 }, "expire_at"},
		{"zadd", func(m *record) { m.Type = uint32(keyspace.TypeHash) }, "continues a zset"},
	} {
		for keys := 1; keys <= 2; keys++ { // the last key is completed in another place
			a := newShop(t, fsm.Options{})
			for key := range keys {
				a.addMembers(c.command, fmt.Sprint("key:", key), 1800)
			}
			isForged := false
			forged := forge(t, snapshotOf(t, a.m), block.Keys, func(m *record) {
				if m.Offset > 600 && !isForged {
					c.change(m)
					isForged = true
				}
			})
			err := fsm.New(fsm.Options{}).Restore(bytes.NewReader(forged))
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s, %d keys: got %v, want %q", c.command, keys, err, c.want)
			}
		}
	}
}

// repeatLastMember gives the last member of a sorted set's record the name of an earlier one, and a score that keeps
// the order.
func repeatLastMember(m *fsmpb.StoredKey) {
	last := len(m.Elements) - 2
	score, _ := keyspace.ParseScoreElement(string(m.Elements[last+1]))
	for i := 0; i < len(m.Elements); i += 2 {
		m.Elements[i+1] = []byte(keyspace.ScoreElement(score - 1 + float64(i+1)/float64(len(m.Elements)+1)))
	}
	m.Elements[last] = []byte("m1")
}

// It is not parallel, because it counts the allocations of the process.
func TestRestore_CopiesNoLeafForEachMemberOfSortedSet(t *testing.T) {
	const members = 100_000
	const maxBytes = 500 // a leaf has about 800
	a := newShop(t, fsm.Options{})
	a.addMembers("zadd", "key", members)
	snapshot := snapshotOf(t, a.m)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	restored(t, snapshot, fsm.Options{})
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) / members; got > maxBytes {
		t.Errorf("got %d allocated bytes for each member, want at most %d", got, maxBytes)
	}
}
