package wiring_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hydrastore/hydrastore/node/nodetest"
)

func TestCollectors_DoNotWaitForSnapshotLoad(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.Collectors()...)
	finish := s.Log.BeginLoad(t)
	defer finish()
	unblock := time.AfterFunc(30*time.Second, finish)
	families, err := registry.Gather()
	if !unblock.Stop() {
		t.Error("the scrape waited for the load")
	}
	if err != nil || len(families) == 0 {
		t.Errorf("got %d metrics and %v, want those that need no state", len(families), err)
	}
}
