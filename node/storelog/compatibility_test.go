package storelog_test

import (
	"encoding/json"
	"flag"
	"testing"

	"github.com/hydrastore/hydrastore/internal/encryption"
	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/memory"
)

var writeRelease = flag.String("release", "", "write the fixtures of this release")

// savedLog is the content of a store: a head, snapshots and later entries, which together create some policies.
type savedLog struct {
	Policies int
	Records  map[string][]byte
}

// A server continues the log that a release has written, and can append to it.
func TestCompatibility_Store(t *testing.T) {
	t.Parallel()
	for file, key := range map[string]string{
		"plain.json": encryption.None, "encrypted.json": testutil.ReleaseEncryptionKey,
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			testutil.ForEachRelease(t, *writeRelease, func(t *testing.T, dir string) {
				testutil.WriteFile(t, writeCompactedLog(t, key), dir, file)
			}, func(t *testing.T, dir string) {
				continueLog(t, testutil.ReadFile(t, dir, file), key)
			})
		})
	}
}

// writeCompactedLog returns a savedLog as JSON. Its first entries are deleted, so a reader needs the snapshot.
func writeCompactedLog(t *testing.T, key string) []byte {
	store, saved := newMemory(), savedLog{Records: map[string][]byte{}}
	s := startWithKeys(t, store, key)
	testutil.Eventually(t, "a compaction", func() bool {
		s.submit(t, policy(named("p", saved.Policies)))
		saved.Policies++
		return store.count("entry/") < saved.Policies
	})
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	for name, record := range store.Snapshot() {
		saved.Records[name] = record.Value
	}
	text, err := json.MarshalIndent(saved, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	return append(text, '\n')
}

func continueLog(t *testing.T, text []byte, key string) {
	var saved savedLog
	if err := json.Unmarshal(text, &saved); err != nil || saved.Policies == 0 {
		t.Fatalf("got %d policies, %v", saved.Policies, err)
	}
	store := memory.New(nil)
	for name, value := range saved.Records {
		if _, err := store.Put(t.Context(), name, value, ""); err != nil {
			t.Fatal(err)
		}
	}
	s := startWithKeys(t, store, key)
	s.submit(t, policy(named("p", saved.Policies)))
	for i := range saved.Policies + 1 {
		if !s.knows(named("p", i)) {
			t.Errorf("policy %d is missing", i)
		}
	}
}
