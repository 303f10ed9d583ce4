package payload_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/profile/payload"
)

func FuzzUser(f *testing.F) {
	for _, stored := range append(samples(f), written(f)...) {
		f.Add(stored.value, "")
		f.Add(stored.value, "user.id")
	}
	f.Fuzz(func(t *testing.T, value []byte, path string) {
		before := bytes.Clone(value)
		begin := time.Now()
		id, _, ok := payload.User(value, path)
		if took := time.Since(begin); took > 5*time.Second {
			t.Errorf("took %v for %d bytes", took, len(value))
		}
		if ok != (id != "") {
			t.Errorf("id %q, ok %v", id, ok)
		}
		payload.UserOfHash(func(string) []byte { return value }, path)
		for _, command := range []string{"set", "setex", "hset", "hdel"} {
			payload.InspectWrite(command, []string{"k", string(value), string(value)}, path)
		}
		if !bytes.Equal(value, before) {
			t.Error("the value was changed")
		}
	})
}
