package storelog_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

func startWithKeys(t *testing.T, store storelog.Store, lines ...string) *serverRecord {
	t.Helper()
	keys, err := encryption.ParseKeyring(lines...)
	if err != nil {
		t.Fatal(err)
	}
	return start(t, store, func(c *configuration) { c.Keys, c.SnapshotEntries = keys, 4 })
}

// awaitRecords waits until all records use one key, and "planted" is readable in exactly these kinds of them.
func awaitRecords(t *testing.T, store storelog.Store, want map[string]bool) {
	t.Helper()
	testutil.Eventually(t, "the stored records", func() error {
		records, _, err := store.Scan(t.Context(), "", 1000)
		readable, keys := map[string]bool{}, map[string]bool{}
		for _, r := range records {
			kind, _, _ := strings.Cut(r.Name, "/")
			readable[kind] = readable[kind] || bytes.Contains(r.Value, []byte("planted"))
			keys[encryption.KeyID(r.Value)] = true
		}
		if len(keys) != 1 || !maps.Equal(readable, want) {
			return fmt.Errorf("keys %v, readable %v, want %v", keys, readable, want)
		}
		return err
	})
}

func TestEncryption_RollingRotationRewritesEntriesAndSnapshots(t *testing.T) {
	t.Parallel()
	store, previous := memory.New(time.Now), encryption.None
	servers := []*serverRecord{startWithKeys(t, store, previous), startWithKeys(t, store, previous)}
	written := 0
	restart := func(keys ...string) {
		for i := range servers {
			_ = servers[i].Close(t.Context())
			servers[i] = startWithKeys(t, store, keys...)
			for _, s := range servers {
				s.submit(t, policy(named("planted", written)))
				written++
			}
		}
	}
	restart(previous)
	awaitRecords(t, store, map[string]bool{"head": false, "entry": true, "part": true})
	for _, key := range []string{encryption.NewKey(), encryption.NewKey()} {
		restart(previous, key)
		restart(key, previous)
		awaitRecords(t, store, map[string]bool{"head": false, "entry": false, "part": false})
		restart(key)
		previous = key
	}
	for i := range written {
		if !servers[1].knows(named("planted", i)) {
			t.Errorf("write %d is lost", i)
		}
	}
}

func TestEncryption_RunningServerWithoutTheNewKeyBecomesUnready(t *testing.T) {
	t.Parallel()
	store, previous := memory.New(time.Now), encryption.NewKey()
	stale := startWithKeys(t, store, previous)
	stale.submit(t, policy("before"))
	rotated := startWithKeys(t, store, encryption.NewKey(), previous)
	rotated.submit(t, policy("after"))
	testutil.Eventually(t, "the stale server", func() error {
		if !errors.Is(stale.Ready(), encryption.ErrKey) {
			return errors.New("it does not report the missing key")
		}
		return nil
	})
	rotated.confirm(t)
	if !rotated.knows("before") || !rotated.knows("after") {
		t.Error("a write is lost")
	}
}
