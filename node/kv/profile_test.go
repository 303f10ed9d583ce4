package kv_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/node/kv"
	"github.com/hydrastore/hydrastore/session"
)

func TestProfileChange_OldSettingsDisplaceNoClassifier(t *testing.T) {
	t.Parallel()
	s, k := newServerWithApplication(t)
	outdated := kv.ClassifierOfCurrentSettings(t, k)
	_, _, err := s.UpdateApplication(t.Context(), operator, "shop", toDjango())
	if err != nil {
		t.Fatal(err)
	}
	current := kv.ClassifierOfCurrentSettings(t, k)
	first := current()
	if outdated() == first {
		t.Error("the old settings got the new classifier")
	}
	if current() != first {
		t.Error("the new settings got a second classifier, which would start its own reclassification")
	}
}

// A follower can learn of the rejection before it has applied the change.
func TestProfileChange_WriteCatchesUpBeforeItsRetry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, k := newServerWithApplication(t)
		s.Log.SetCommitTime(time.Second)
		go func() {
			_, _, err := s.UpdateApplication(t.Context(), operator, "shop", toDjango())
			if err != nil {
				t.Error(err)
			}
		}()
		time.Sleep(time.Second / 2)
		written := make(chan error)
		go func() { written <- execCommands(t.Context(), k, "set k v").Err }()
		time.Sleep(time.Second * 3 / 4) // the change has returned, and the write is being committed
		before := s.Log.ReadIndexes()
		if err := <-written; err != nil {
			t.Fatal(err)
		}
		if got := s.Log.ReadIndexes() - before; got != 1 {
			t.Errorf("got %d read indexes, want 1", got)
		}
	})
}

func TestDecode_PanicFailsOnlyItsRequest(t *testing.T) {
	t.Parallel()
	_, k := newServerWithApplication(t)
	err := kv.Decode(k, func(profile.RedisKeyContent) { panic("a bug in a decoder") })
	if session.CodeOf(err) != session.CodeInternal {
		t.Errorf("got %v, want an internal error", err)
	}
}

func toDjango() session.ApplicationChange { return session.Application{Framework: "django"}.AsChange() }
