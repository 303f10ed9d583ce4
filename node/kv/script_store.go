package kv

import (
	"slices"
	"strings"
	"sync"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/keyspace/script"
	"github.com/hydrastore/hydrastore/session"
)

// Sources are replicated, because the next EVALSHA of a connection pool may reach another node.
const (
	evalScripts    = "EVAL" // the list of scripts that came with EVAL; upper case, unlike any SHA
	maxEvalScripts = 500    // as in Redis 7.4
)

func scriptStoreCommand(name string, args ...string) session.Command {
	return session.Command{DB: fsm.ScriptDatabase, Name: name, Args: args}
}

func (r *scriptRun) runStoreCommand(name string, args ...string) keyspace.Reply {
	return r.runDataCommand(scriptStoreCommand(name, args...), r.draft.Run)
}

// loadSource returns a stored script, or null. The draft follows a read index, so the lookup needs no validation.
func (r *scriptRun) loadSource(sha string) keyspace.Reply {
	return r.runDataCommand(scriptStoreCommand("get", strings.ToLower(sha)), r.draft.Peek)
}

func (r *scriptRun) compileBySHA(sha string) (*script.Script, error) {
	source := r.loadSource(sha)
	if source.Kind != keyspace.KindBulk {
		return nil, keyspace.Error("NOSCRIPT No matching script. Please use EVAL.")
	}
	return r.service.compiled.getOrCompile(source.Str)
}

func (r *scriptRun) compileSource(source string) (*script.Script, error) {
	compiled, err := r.service.compiled.getOrCompile(source)
	if sha := script.SHA1(source); err == nil && r.loadSource(sha).IsNull() {
		if r.runStoreCommand("set", sha, source); r.runStoreCommand("rpush", evalScripts, sha).Int > maxEvalScripts {
			r.runStoreCommand("del", r.runStoreCommand("lpop", evalScripts).Str)
		}
	}
	return compiled, err
}

// scriptCommand implements SCRIPT.
func (r *scriptRun) scriptCommand(name string, args []string) keyspace.Reply {
	switch {
	case name == "load" && len(args) == 1:
		if _, err := r.service.compiled.getOrCompile(args[0]); err != nil {
			return keyspace.ErrorReply(err)
		}
		sha := script.SHA1(args[0])
		r.runStoreCommand("setnx", sha, args[0])
		r.runStoreCommand("lrem", evalScripts, "0", sha)
		return keyspace.Bulk(sha)
	case name == "exists" && len(args) > 0:
		replies := make([]keyspace.Reply, len(args))
		for i, sha := range args {
			replies[i] = r.runStoreCommand("exists", strings.ToLower(sha))
		}
		return keyspace.Array(replies...)
	case name == "flush":
		if r.runStoreCommand("flushdb", args...).Kind == keyspace.KindError {
			return errorReply("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
		}
		return keyspace.OK()
	case slices.Contains([]string{"load", "exists"}, name):
		return wrongArityReply("script|" + name)
	}
	r.Report(session.IncidentUnsupported, "script|"+redactCommandName(name))
	return errorReply(keyspace.CodeUnsupported + " SCRIPT supports only LOAD, EXISTS and FLUSH")
}

// maxCompiledBytes bounds a node's cache of compiled scripts.
const maxCompiledBytes = 16 << 20

// scriptCache maps sources to compiled scripts. It starts over when it is full. The zero value is ready.
type scriptCache struct {
	mu       sync.Mutex
	bySource map[string]*script.Script
	bytes    int
}

func (c *scriptCache) getOrCompile(source string) (*script.Script, error) {
	c.mu.Lock()
	compiled := c.bySource[source]
	c.mu.Unlock()
	if compiled != nil {
		return compiled, nil
	}
	source = strings.Clone(source)
	compiled, err := script.Compile(source)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bySource == nil || c.bytes > maxCompiledBytes {
		c.bySource, c.bytes = map[string]*script.Script{}, 0
	}
	c.bySource[source], c.bytes = compiled, c.bytes+len(source)+compiled.Size()
	return compiled, nil
}
