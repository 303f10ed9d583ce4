package appdb

import (
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// The sources of scripts are part of the replicated state, because a client's connection pool may send the next EVALSHA
// to another node. The operations that store them always reply OK. A reply that depended on the other scripts, such as
// their number, would make all concurrent new scripts conflict.
const (
	evictableScriptsKey = "EVAL" // lists their SHAs, oldest first; upper case, so it cannot be a SHA
	maxEvictableScripts = 500    // as in Redis 7.4
)

// CacheScriptOperation returns the operation that stores the script of an EVAL, until 500 newer ones evict it. sha is
// the SHA-1 of source in lower-case hexadecimal.
func CacheScriptOperation(sha, source string) *fsmpb.Operation {
	return newScriptDatabaseOperation(OpCacheScript, sha, source)
}

// LoadScriptOperation is CacheScriptOperation for SCRIPT LOAD, whose script is never evicted.
func LoadScriptOperation(sha, source string) *fsmpb.Operation {
	return newScriptDatabaseOperation(OpLoadScript, sha, source)
}

func newScriptDatabaseOperation(name string, args ...string) *fsmpb.Operation {
	op := &fsmpb.Operation{Db: ScriptDatabase, Name: name, InScript: true}
	for _, arg := range args {
		op.Args = append(op.Args, []byte(arg))
	}
	return op
}

func (o *overlay) runInScriptDatabase(name string, args ...string) keyspace.Reply {
	return o.execute(newScriptDatabaseOperation(name, args...))
}

// cacheScript implements OpCacheScript.
func (o *overlay) cacheScript(sha, source string) {
	added := o.runInScriptDatabase("setnx", sha, source)
	if added.Int == 0 {
		return
	}
	evictable := o.runInScriptDatabase("rpush", evictableScriptsKey, sha)
	if evictable.Int > maxEvictableScripts {
		oldest := o.runInScriptDatabase("lpop", evictableScriptsKey)
		o.runInScriptDatabase("del", oldest.Str)
	}
}

// loadScript implements OpLoadScript.
func (o *overlay) loadScript(sha, source string) {
	o.runInScriptDatabase("setnx", sha, source)
	o.runInScriptDatabase("lrem", evictableScriptsKey, "0", sha)
}
