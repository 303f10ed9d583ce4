package keyspace_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

func TestType_NamesRoundTrip(t *testing.T) {
	t.Parallel()
	for _, want := range append(keyspace.Types(), keyspace.TypeNone, keyspace.TypeUnknown) {
		if got := keyspace.ParseType(want.String()); got != want || want.String() == "" {
			t.Errorf("type %d has the name %q, which parses as %d", want, want, got)
		}
	}
	if keyspace.TypeNone.Valid() || keyspace.TypeUnknown.Valid() {
		t.Error("a type that no value has is valid")
	}
}

// A client that waits for a type that is not blocking would never be woken.
func TestCommands_AwaitBlockingTypes(t *testing.T) {
	t.Parallel()
	for _, c := range keyspace.Commands() {
		if blocks := c.Timeout != nil; blocks != c.Awaits.Blocking() {
			t.Errorf("%s awaits the type %s: a command has a Timeout if and only if it awaits a blocking type",
				c.Name, c.Awaits)
		}
	}
}
