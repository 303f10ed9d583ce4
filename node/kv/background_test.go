package kv_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/node/nodetest"
)

func TestClose_EndsWaitingReclassification(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shop := openWithLargeSet(t, nodetest.New(t, nodetest.Options{}), "shop")
		if err := execCommand(t, shop, "set", djangoKey, djangoSession(100_000)); err != nil {
			t.Fatal(err)
		}
		kv.HoldProcessors(t, shop, 0)
		done := kv.StartReclassification(t, shop)
		synctest.Wait()
		began := time.Now()
		kv.CloseService(shop)
		<-done
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the pass ended after %v on the fake clock, want no wait", waited)
		}
		if kv.StartReclassification(t, shop) != nil {
			t.Error("a pass started after Close")
		}
	})
}
