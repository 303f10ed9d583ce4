package importer

import (
	"math"
	"slices"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func TestCommandsByType_CoverAllTypes(t *testing.T) {
	t.Parallel()
	for _, kind := range keyspace.Types() {
		c := commandsByType[kind]
		if c.read == nil || keyspace.Lookup(c.length) == nil || keyspace.Lookup(c.create) == nil {
			t.Errorf("commandsByType needs an entry with supported commands for the type %s", kind)
		}
	}
}

// A large sorted set of Redis keeps the sign. A repeated import would take its loss for a change in Hydrastore.
func TestElementsOf_DropsSignOfZeroScore(t *testing.T) {
	t.Parallel()
	reply := goredis.NewZSliceCmdResult([]goredis.Z{{Member: "a", Score: math.Copysign(0, -1)}}, nil)
	want := []string{"a", keyspace.ScoreElement(0)}
	if got := elementsOf(keyspace.TypeSortedSet, reply); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
