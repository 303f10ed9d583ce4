package batching

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// CanGrowStoredData reports whether a command can grow the data significantly. A log rejects such commands while its
// disk or store is full. Accounts and policies are exempt: they are few, and operators must be able to change them.
// So is a value that logs a user out, which happens once per session. Other overwrites would fill the reserve with log
// entries, and so would any command that is too large for one entry.
func CanGrowStoredData(c *fsmpb.Command, m *fsm.Machine) bool {
	switch kind := c.Kind.(type) {
	case *fsmpb.Command_CreateSession, *fsmpb.Command_PatchAttributes, *fsmpb.Command_AlterSession,
		*fsmpb.Command_PatchPreferences, *fsmpb.Command_BeginImport, *fsmpb.Command_ImportUsers,
		*fsmpb.Command_ImportSessions, *fsmpb.Command_ImportRevisions, *fsmpb.Command_ImportKeys,
		*fsmpb.Command_DelegateSession, *fsmpb.Command_RedeemSiteCode, *fsmpb.Command_CreateSiteKey, *fsmpb.Command_Chunk:
		return true
	case *fsmpb.Command_Transact:
		return slices.ContainsFunc(kind.Transact.GetTransactions(), func(t *fsmpb.Transaction) bool {
			return slices.ContainsFunc(t.GetOperations(), canAddData) && !m.IsLogout(kind.Transact, t)
		})
	}
	return false
}

// canAddData reports whether an operation is a Redis write that can create a key or an element, or enlarge a value. It
// lists the other writes, so that a new command is rejected by default. Redis' flag "denyoom" differs only in that it
// spares RENAME, RENAMENX and SMOVE, which create keys.
func canAddData(o *fsmpb.Operation) bool {
	switch o.GetName() {
	case "del", "unlink", "delex", "delifeq", "getdel", "flushall", "flushdb", "move", "publish",
		"expire", "expireat", "pexpire", "pexpireat", "persist", "getex",
		"hdel", "lrem", "ltrim", "srem", "xdel", "xtrim", "zrem", "zremrangebylex", "zremrangebyrank", "zremrangebyscore",
		"lpop", "rpop", "lmpop", "blpop", "brpop", "blmpop", "spop",
		"zpopmax", "zpopmin", "zmpop", "bzpopmax", "bzpopmin", "bzmpop":
		return false
	case fsm.OpCacheScript, fsm.OpLoadScript:
		return true
	}
	command := keyspace.Lookup(o.GetName()) // nil for the server's other operations, which watch or delete
	return command != nil && command.Flags&keyspace.Write != 0
}
