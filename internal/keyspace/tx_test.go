package keyspace_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const errBudget keyspace.Error = keyspace.CodeTooLarge + " over budget"

// mapStore keeps databases in maps and records what the last command did.
type mapStore struct {
	dbs    [keyspace.SystemDatabase + 1]map[string]keyspace.Entry
	now    int64
	budget int // of work and of bytes, for each command
	random *rand.Rand
	effects
}

type effects struct {
	accessed, events                 []string
	writes, draws, charged, reserved int
}

func newStore() *mapStore {
	s := &mapStore{now: 1_700_000_000_123, budget: 1 << 30, random: rand.New(rand.NewPCG(1, 2))}
	for db := range s.dbs {
		s.dbs[db] = map[string]keyspace.Entry{}
	}
	return s
}

// run executes a command in database 0.
func (s *mapStore) run(command ...string) keyspace.Reply {
	s.effects = effects{}
	c := keyspace.Lookup(command[0])
	if err := c.CheckArity(command[1:]); err != nil {
		return keyspace.ErrorReply(err)
	}
	reply, err := c.Run(mapTx{s, 0}, command[1:])
	if err != nil {
		return keyspace.ErrorReply(err)
	}
	return reply
}

// must executes a command whose words are separated by spaces.
func (s *mapStore) must(t *testing.T, line string) keyspace.Reply {
	reply := s.run(strings.Fields(line)...)
	if reply.Kind == keyspace.KindError {
		t.Helper()
		t.Fatalf("%s: %s", line, reply.Str)
	}
	return reply
}

type mapTx struct {
	*mapStore
	db int
}

func (tx mapTx) WallOffset() int64         { return 0 }
func (tx mapTx) Now() int64                { return tx.now }
func (tx mapTx) DB() int                   { return tx.db }
func (tx mapTx) Len() int                  { return len(tx.dbs[tx.db]) }
func (tx mapTx) Select(db int) keyspace.Tx { return mapTx{tx.mapStore, db} }
func (tx mapTx) Publish(string, string)    { tx.writes++ }

func (tx mapTx) Random(n int) int {
	tx.draws++
	return tx.random.IntN(n)
}

func (tx mapTx) Reserve(bytes int) error {
	tx.reserved += bytes
	return tx.Charge(0)
}

func (tx mapTx) Charge(work keyspace.Work) error {
	tx.charged += int(work)
	if max(tx.charged, tx.reserved) > tx.budget {
		return errBudget
	}
	return nil
}

func (tx mapTx) Get(key string) keyspace.Entry {
	if tx.db != keyspace.SystemDatabase {
		tx.accessed = append(tx.accessed, key)
	}
	if e := tx.dbs[tx.db][key]; e.ExpireAt == 0 || e.ExpireAt >= tx.now {
		return e
	}
	return keyspace.Entry{}
}

func (tx mapTx) Put(key string, e keyspace.Entry) {
	tx.accessed = append(tx.accessed, key)
	tx.writes++
	tx.dbs[tx.db][key] = e
	if e.Value == nil {
		delete(tx.dbs[tx.db], key)
	}
}

func (tx mapTx) Rename(from, to string) {
	tx.Put(to, tx.Get(from))
	tx.Put(from, keyspace.Entry{})
}

func (tx mapTx) Flush() {
	tx.writes++
	clear(tx.dbs[tx.db])
}

func (tx mapTx) Scan(cursor uint64, count int, pattern string, t keyspace.Type) (keys []string, _ uint64, _ error) {
	for all := slices.Sorted(maps.Keys(tx.dbs[tx.db])); cursor < uint64(len(all)); cursor++ {
		count--
		if count < 0 {
			return keys, cursor, nil
		}
		key := all[cursor]
		if keyspace.Match(pattern, key) && (t == keyspace.TypeNone || t == tx.dbs[tx.db][key].Value.Type()) {
			keys = append(keys, key)
		}
	}
	return keys, 0, nil
}

func (tx mapTx) Notify(_ keyspace.NotifyClass, event, key string) {
	tx.events = append(tx.events, event+":"+key)
}
