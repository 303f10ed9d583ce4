package importer

import (
	"testing"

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
