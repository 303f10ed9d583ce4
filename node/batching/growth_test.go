package batching_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/batching"
)

func TestCanGrowStoredData_IncludesScriptSources(t *testing.T) {
	t.Parallel()
	for _, op := range []*fsmpb.Operation{fsm.CacheScriptOperation("a", "b"), fsm.LoadScriptOperation("a", "b")} {
		transact := &fsmpb.Transact{Transactions: []*fsmpb.Transaction{{Operations: []*fsmpb.Operation{op}}}}
		command := &fsmpb.Command{Kind: &fsmpb.Command_Transact{Transact: transact}}
		if !batching.CanGrowStoredData(command, fsm.New(fsm.Options{})) {
			t.Errorf("a full disk would accept %s", op.Name)
		}
	}
}
