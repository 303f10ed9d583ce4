package importer

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// TestDecide covers combinations of checkpoint, source and target that would take hours to produce.
func TestDecide(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_800_000_000, 0)
	var never time.Time
	later := func(minutes int) time.Time { return now.Add(time.Duration(minutes) * time.Minute) }
	one := func(end time.Time) redisValue { return redisValue{kind: keyspace.TypeString, digest: 1, expiry: end} }
	two := func(end time.Time) redisValue { return redisValue{kind: keyspace.TypeString, digest: 2, expiry: end} }
	for name, test := range map[string]struct {
		noted         *redisValue
		redis, target redisValue
		action        targetKeyAction
		state         targetKeyState
	}{
		"new":                               {nil, one(later(9)), redisValue{}, actionCreate, inSync},
		"an earlier run broke off":          {nil, one(later(9)), one(later(9)), actionNone, inSync},
		"it was here before":                {nil, one(later(9)), two(later(9)), actionNone, changedInTarget},
		"changed in Redis":                  {new(one(later(9))), two(later(9)), one(later(9)), actionUpdate, inSync},
		"used in Redis":                     {new(one(later(5))), one(later(9)), one(later(5)), actionUpdate, inSync},
		"used in Redis, and more here":      {new(one(later(5))), one(later(9)), one(later(20)), actionNone, inSync},
		"changed here":                      {new(one(later(5))), one(later(9)), two(later(20)), actionNone, changedInTarget},
		"logged out here":                   {new(one(later(5))), one(later(9)), redisValue{}, actionNone, endedInTarget},
		"timed out here, but used in Redis": {new(one(later(-5))), one(later(9)), redisValue{}, actionCreate, inSync},
		"no TTL, logged out here":           {new(one(never)), one(never), redisValue{}, actionNone, endedInTarget},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := keyToImport{value: test.redis, hasPrevious: test.noted != nil}
			if b.hasPrevious {
				b.previous.value = *test.noted
			}
			if action, state := decideImportAction(&b, &test.target, now); action != test.action || state != test.state {
				t.Errorf("got %v and %v, want %v and %v", action, state, test.action, test.state)
			}
		})
	}
}
