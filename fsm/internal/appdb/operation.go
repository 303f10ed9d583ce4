// Package appdb holds the Redis databases of applications.
package appdb

import (
	"slices"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// InternalOperations returns the names of the operations that are not Redis commands.
func InternalOperations() []string { return []string{"", "#watch", "#delete-sessions", "#reclassify", "#time"} }

// IsKnownOperation reports whether this release can apply an operation.
func IsKnownOperation(name string) bool {
	return keyspace.Lookup(name) != nil || slices.Contains(InternalOperations(), name)
}
