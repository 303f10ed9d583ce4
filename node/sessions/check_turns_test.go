package sessions_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

func TestCheck_TakesTurnOnlyForLargeAttributes(t *testing.T) {
	t.Parallel()
	s := nodetest.New(t, nodetest.Options{})
	shop := contract.Call{Key: s.AddUser(t, "shop", "a password of the shop", session.RoleService)}
	s.AddUser(t, "ada", "a password of a user")
	var turns int
	s.SetYield(func() { turns++ })
	for size, want := range map[int]int{100: 0, 2000: 1} {
		value := json.RawMessage(strconv.Quote(strings.Repeat("x", size)))
		login := session.Login{User: "ada", Password: "a password of a user", Attributes: session.Attributes{"a": value}}
		issued, err := s.Login(t.Context(), shop, login)
		if err != nil {
			t.Fatal(err)
		}
		turns = 0
		if _, err := s.Check(t.Context(), contract.Call{Key: issued.Key}); err != nil || turns != want {
			t.Errorf("%d bytes: got %d turns and %v, want %d", size, turns, err, want)
		}
	}
}
