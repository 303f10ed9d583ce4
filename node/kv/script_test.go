package kv_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// The script sends no further command at which it could learn of the interruption.
func TestScript_StopsWhenItsOldKeysDoNotFit(t *testing.T) {
	t.Parallel()
	const keys = 12
	s := nodetest.New(t, nodetest.Options{})
	shop, err := s.CreateApplication(t.Context(), contract.Call{Operator: true}, session.Application{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	do := func(command string, args ...string) {
		if _, err := nodetest.Exec(s, shop.Key, command, args...); err != nil {
			t.Error(err)
		}
	}
	overwrite := func(n int) { do("copy", "original", fmt.Sprint(n%keys), "replace") } // waits for no processor
	do("setrange", "original", "3999999", "x")
	for n := range keys {
		overwrite(n)
	}
	s.ReportMemory(t, 256<<20) // the budget is full

	var writer sync.WaitGroup
	done := make(chan struct{})
	defer writer.Wait()
	defer close(done)
	writer.Go(func() {
		for n := 0; !t.Failed(); n++ {
			select {
			case <-done:
				return
			default:
				overwrite(n)
			}
		}
	})
	spin := fmt.Sprintf("for n = 0, %d do redis.call('EXISTS', n) end while true do end", keys-1)
	testutil.Eventually(t, "an interrupted script", func() error { // on a slow machine, its time limit can come first
		_, err := nodetest.Exec(s, shop.Key, "eval", spin, "0")
		if errors.Is(err, fsm.ErrOldValuesTooLarge) && session.CodeOf(err) == session.CodeOverloaded {
			return nil
		}
		return fmt.Errorf("the script has ended with %v", err)
	})
	testutil.Eventually(t, "its incident", func() bool {
		got, _, _ := s.GetApplication(t.Context(), contract.Call{Operator: true}, "shop")
		return slices.ContainsFunc(got.Usage.Incidents, func(i session.Incident) bool {
			return i.Kind == session.IncidentOverloaded && i.Detail == "eval (keys replaced meanwhile)"
		})
	})
}
