package kv

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/script"
	"github.com/hydrastore/hydrastore/session"
)

func newScriptDatabaseCommand(name string, args ...string) contract.Command {
	return contract.Command{DB: fsm.ScriptDatabase, Name: name, Args: args}
}

func (r *scriptExecution) runInScriptDatabase(name string, args ...string) keyspace.Reply {
	return r.runDataCommand(newScriptDatabaseCommand(name, args...), r.draft.Run)
}

// storeScript adds an operation that stores a script to the transaction. It sets r.err if that fails.
func (r *scriptExecution) storeScript(op *fsmpb.Operation) {
	if r.err == nil {
		r.err = r.countBytes(op)
	}
	if r.err == nil {
		_, r.err = r.draft.Run(op)
	}
}

// loadScriptSource returns the source of a stored script, or a null reply. The script runs after a read index, so this
// lookup need not be validated again at commit.
func (r *scriptExecution) loadScriptSource(sha string) keyspace.Reply {
	return r.runDataCommand(newScriptDatabaseCommand("get", strings.ToLower(sha)), r.draft.RunUnrecorded)
}

func (r *scriptExecution) compileBySHA(sha string) (*script.Script, error) {
	source := r.loadScriptSource(sha)
	if source.Kind != keyspace.KindBulk {
		return nil, keyspace.Error("NOSCRIPT No matching script. Please use EVAL.")
	}
	return r.service.compiled.getOrCompile(r.name, source.Str)
}

func (r *scriptExecution) compileSource(source string) (*script.Script, error) {
	compiled, err := r.service.compiled.getOrCompile(r.name, source)
	if sha := script.SHA1(source); err == nil && r.loadScriptSource(sha).IsNull() {
		r.storeScript(fsm.CacheScriptOperation(sha, source))
	}
	return compiled, err
}

// scriptCommand implements SCRIPT.
func (r *scriptExecution) scriptCommand(name string, args []string) keyspace.Reply {
	switch {
	case name == "load" && len(args) == 1:
		if _, err := r.service.compiled.getOrCompile(r.name, args[0]); err != nil {
			return keyspace.ErrorReply(err)
		}
		sha := script.SHA1(args[0])
		r.storeScript(fsm.LoadScriptOperation(sha, args[0]))
		return keyspace.Bulk(sha)
	case name == "exists" && len(args) > 0:
		replies := make([]keyspace.Reply, len(args))
		for i, sha := range args {
			replies[i] = r.runInScriptDatabase("exists", strings.ToLower(sha))
		}
		return keyspace.Array(replies...)
	case name == "flush":
		if r.runInScriptDatabase("flushdb", args...).Kind == keyspace.KindError {
			return errorReply("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
		}
		return keyspace.OK()
	case slices.Contains([]string{"load", "exists"}, name):
		return wrongArityReply("script|" + name)
	}
	r.Report(session.IncidentUnsupported, "script|"+redactCommandName(name))
	return errorReply(keyspace.CodeUnsupported + " SCRIPT supports only LOAD, EXISTS and FLUSH, not '" +
		keyspace.Excerpt(name) + "'")
}
