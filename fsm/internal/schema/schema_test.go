package schema_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/schema"
)

func TestLevels_FindUnavailable(t *testing.T) {
	t.Parallel()
	first := schema.ParseLevels("# comment\n1 " + strings.Join(schema.Elements([]string{"get", "set"}), "\n1 "))
	policy := &fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{PutPolicy: &fsmpb.PutPolicy{
		Name: "web", DeviceBound: fsmpb.DeviceBinding_DEVICE_BINDING_REQUIRE, NoTickle: new(false),
		Mode:   fsmpb.PutPolicy_MODE_MERGE,
		Caller: &fsmpb.Caller{AnyOf: []fsmpb.Role{fsmpb.Role_ROLE_ADMIN, fsmpb.Role_ROLE_BACKUP}},
	}}}
	transact := &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: &fsmpb.Transact{
		Transactions: []*fsmpb.Transaction{{}, {Operations: []*fsmpb.Operation{{Name: "get"}, {Name: "SET"}}}},
	}}}
	for element, c := range map[string]struct{ uses, omits *fsmpb.Command }{
		"field Command.put_policy":         {policy, transact},
		"field PutPolicy.device_bound":     {policy, &fsmpb.Command{Kind: &fsmpb.Command_PutPolicy{}}},
		"field PutPolicy.no_tickle":        {policy, transact}, // an optional field is encoded even if it is false
		"field Caller.any_of":              {policy, transact},
		"enum Role 6 ROLE_BACKUP":          {policy, transact},
		"enum PutPolicy.Mode 3 MODE_MERGE": {policy, transact},
		`operation "set"`:                  {transact, policy},
	} {
		if first[element] != 1 {
			t.Fatalf("there is no element %s", element)
		}
		levels := maps.Clone(first)
		levels[element] = 2
		if got := levels.FindUnavailable(c.uses.ProtoReflect(), 1); got != element {
			t.Errorf("at level 1: got %q, want %q", got, element)
		}
		if got := levels.FindUnavailable(c.omits.ProtoReflect(), 1); got != "" {
			t.Errorf("a command without %s: got %q", element, got)
		}
		if got := levels.FindUnavailable(c.uses.ProtoReflect(), 2); got != "" {
			t.Errorf("%s at level 2: got %q", element, got)
		}
		delete(levels, element)
		if got := levels.FindUnavailable(c.uses.ProtoReflect(), 2); got != element {
			t.Errorf("without a recorded level: got %q, want %q", got, element)
		}
	}
}
