package importer

import (
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/keyspace"
)

// TestDecide has the cases that need hours: what is in the notes, what Redis has and what Hydrastore has.
func TestDecide(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_800_000_000, 0)
	later := func(minutes int) time.Time { return now.Add(time.Duration(minutes) * time.Minute) }
	one := func(end time.Time) value { return value{kind: keyspace.TypeString, digest: 1, end: end} }
	two := func(end time.Time) value { return value{kind: keyspace.TypeString, digest: 2, end: end} }
	for name, test := range map[string]struct {
		noted       *value
		redis, here value
		action      action
		fate        fate
	}{
		"new":                               {nil, one(later(9)), value{}, create, follows},
		"an earlier run broke off":          {nil, one(later(9)), one(later(9)), nothingToDo, follows},
		"it was here before":                {nil, one(later(9)), two(later(9)), nothingToDo, hasChanged},
		"changed in Redis":                  {new(one(later(9))), two(later(9)), one(later(9)), update, follows},
		"used in Redis":                     {new(one(later(5))), one(later(9)), one(later(5)), update, follows},
		"used in Redis, and more here":      {new(one(later(5))), one(later(9)), one(later(20)), nothingToDo, follows},
		"changed here":                      {new(one(later(5))), one(later(9)), two(later(20)), nothingToDo, hasChanged},
		"logged out here":                   {new(one(later(5))), one(later(9)), value{}, nothingToDo, hasEnded},
		"timed out here, but used in Redis": {new(one(later(-5))), one(later(9)), value{}, create, follows},
		"without an end, timed out here":    {new(one(time.Time{})), one(time.Time{}), value{}, create, follows},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := brought{value: test.redis, known: test.noted != nil}
			if b.known {
				b.note.value = *test.noted
			}
			if action, fate := decide(&b, &test.here, now); action != test.action || fate != test.fate {
				t.Errorf("got %v and %v, want %v and %v", action, fate, test.action, test.fate)
			}
		})
	}
}
