package nodetest

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Exec runs one Redis command with the key of an application. name is in lower case.
func Exec(s contract.Applications, key session.Key, name string, args ...string) (keyspace.Reply, error) {
	ctx := context.Background()
	keys, err := s.OpenKeyspace(ctx, contract.Call{Key: key}, "")
	if err != nil {
		return keyspace.Reply{}, err
	}
	result := keys.Exec(ctx, []contract.Transaction{{Commands: []contract.Command{{Name: name, Args: args}}}})[0]
	if result.Err != nil {
		return keyspace.Reply{}, result.Err
	}
	return result.Replies[0], nil
}

// FillCache stores plain keys for two hours, whose incompressible values have about that many bytes together.
func FillCache(t T, s contract.Applications, key session.Key, bytes int) {
	t.Helper()
	value := make([]byte, 50_000)
	for i := range bytes / len(value) {
		_, _ = rand.Read(value) // never fails
		reply, err := Exec(s, key, "set", fmt.Sprint("cache:", i), string(value), "EX", "7200")
		if err != nil || reply.Kind == keyspace.KindError {
			t.Fatalf("fill the cache: %v %v", reply, err)
		}
	}
}

// SaveSession stores a session for two hours, as express-session with Passport does. id has at most 32 letters and
// digits; user "" = anonymous.
func SaveSession(t T, s contract.Applications, key session.Key, id, user string) {
	t.Helper()
	value := `{"cookie":{}}`
	if user != "" {
		value = fmt.Sprintf(`{"cookie":{},"passport":{"user":%q},"user":{"id":%[1]q}}`, user)
	}
	reply, err := Exec(s, key, "set", fmt.Sprintf("sess:%032s", id), value, "EX", "7200")
	if err != nil || reply.Kind == keyspace.KindError {
		t.Fatalf("save a session: %v, %v", reply, err)
	}
}
