package storetest_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

// runContract runs all cases. empty creates an empty store for each.
func runContract(t *testing.T, empty func(t *testing.T) opener) {
	for name, run := range contract() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, empty(t))
		})
	}
}

// runFailoverContract is runContract for a store that can lose acknowledged writes.
func runFailoverContract(t *testing.T, empty func(t *testing.T) opener) {
	runContract(t, empty)
	t.Run("a write depends on required records", func(t *testing.T) {
		t.Parallel()
		requiredRecords(t, empty(t))
	})
}

func TestMemory(t *testing.T) {
	t.Parallel()
	runFailoverContract(t, func(*testing.T) opener {
		s := memory.New(nil)
		return func(*testing.T) storelog.Store { return s }
	})
}
