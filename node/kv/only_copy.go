package kv

import (
	"bytes"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// onlyCopyWait is how long after its deadline a request still waits for a reply that holds the only copy of some data.
// It covers several elections. It is bounded because a node that is cut off may never learn the outcome.
const onlyCopyWait = 30 * time.Second

// repliesWithOnlyCopy reports whether a transaction may remove data that it returns, so that losing its reply loses the
// data. It has either a command that does both, or a read and a removal, such as LRANGE and LTRIM. The operations of a
// script are the commands that it called.
func repliesWithOnlyCopy(tx *fsmpb.Transaction) bool {
	return slices.ContainsFunc(tx.Operations, takesData) ||
		(slices.ContainsFunc(tx.Operations, removesData) && slices.ContainsFunc(tx.Operations, readsData))
}

// takesData reports whether a command removes data and returns it. LMOVE and its relatives are included, because their
// reply is how a worker learns of its job.
func takesData(op *fsmpb.Operation) bool {
	switch op.Name {
	case "lpop", "rpop", "lmpop", "blpop", "brpop", "blmpop", "lmove", "blmove", "rpoplpush", "brpoplpush", "spop",
		"zpopmin", "zpopmax", "zmpop", "bzpopmin", "bzpopmax", "bzmpop", "getdel", "getset":
		return true
	case "set":
		options := op.Args[min(2, len(op.Args)):]
		return slices.ContainsFunc(options, func(option []byte) bool { return bytes.EqualFold(option, []byte("get")) })
	}
	return false
}

func removesData(op *fsmpb.Operation) bool {
	switch op.Name {
	case "del", "unlink", "hdel", "lrem", "ltrim", "srem", "zrem", "zremrangebyscore", "zremrangebyrank", "zremrangebylex",
		"xdel", "xtrim":
		return true
	}
	return false
}

func readsData(op *fsmpb.Operation) bool {
	command := keyspace.Lookup(op.Name)
	return command != nil && command.Flags&keyspace.Write == 0 && command.Keys != keyspace.KeySpec{}
}
