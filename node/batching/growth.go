package batching

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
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
			return slices.ContainsFunc(t.GetOperations(), storesValue) && !m.IsLogout(kind.Transact, t)
		})
	}
	return false
}

// storesValue reports whether an operation is one of the Redis commands that can store large values.
func storesValue(o *fsmpb.Operation) bool {
	switch o.GetName() {
	case "set", "setex", "psetex", "setnx", "getset", "mset", "msetnx", "append", "setrange", "copy",
		"hset", "hmset", "hsetnx", "hsetex", "lpush", "rpush", "lpushx", "rpushx", "linsert", "lset", "sadd", "zadd",
		"setbit", "zincrby",
		"sdiffstore", "sinterstore", "sunionstore", "zdiffstore", "zinterstore", "zunionstore", "zrangestore":
		return true
	}
	return false
}
