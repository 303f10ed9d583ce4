package kv

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/keyspace/script"
	"github.com/hydrastore/hydrastore/session"
)

// The limits of one run of a script.
const (
	scriptTimeout  = time.Second
	maxScriptBytes = 32 << 20
)

func isScriptCommand(c contract.Command) bool {
	return c.Name == "script" || strings.HasPrefix(c.Name, "eval")
}

func hasScript(t contract.Transaction) bool { return slices.ContainsFunc(t.Commands, isScriptCommand) }

// scriptExecution runs a transaction that contains Lua scripts on an fsm.SpeculativeTx, which records their commands
// without committing them.
type scriptExecution struct {
	commandEncoder
	draft   fsm.SpeculativeTx
	clock   *scriptClock
	micros  int64            // the reply to TIME, constant within a transaction as in Redis; 0 = not chosen yet
	replies []keyspace.Reply // valid once the transaction has committed
	work    keyspace.Work    // of its commands, without the Lua code
	err     error            // rejects the whole transaction

	keys            scriptKeys // that its commands have named
	hasWriteCommand bool
}

func (r *scriptExecution) executeSpeculatively(ctx context.Context, t contract.Transaction) (tx *fsmpb.Transaction) {
	if r.settings.ScriptsDisabled {
		r.Report(session.IncidentUnsupported, "scripts (disabled)")
		r.err = keyspace.Error("NOPERM scripts are disabled for this application")
		return nil
	}
	tx, r.err = r.encodeTransactionHeader(t)
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	r.draft.Begin(tx, interrupt)
	replyBytes := 0
	for i := 0; i < len(t.Commands) && r.err == nil; i++ {
		if ctx.Err() != nil { // compiling a script does not stop at the deadline
			r.err = errNotFinishedInTime()
			break
		}
		r.replies = append(r.replies, r.dispatch(ctx, t.Commands[i]))
		replyBytes += r.replies[i].Size()
		if replyBytes > maxScriptBytes {
			r.err = keyspace.Error(keyspace.CodeTooLarge + " the replies of the transaction exceed 32 MiB")
		}
	}
	if cause := context.Cause(ctx); r.err != nil && errors.Is(cause, fsm.ErrOldValuesTooLarge) {
		r.err = cause // the script has only seen that it was canceled
	}
	bytes, work := r.draft.End()
	r.bytes += bytes + replyBytes
	r.work = work
	return tx
}

func (r *scriptExecution) dispatch(ctx context.Context, c contract.Command) keyspace.Reply {
	switch {
	case !isScriptCommand(c):
		return r.runDataCommand(c, r.draft.Run)
	case c.Name == "script" && len(c.Args) > 0:
		return r.scriptCommand(strings.ToLower(c.Args[0]), c.Args[1:])
	case len(c.Args) < 2:
		return wrongArityReply(c.Name)
	}
	return r.eval(ctx, c)
}

func errorReply(message string) keyspace.Reply { return keyspace.ErrorReply(keyspace.Error(message)) }

func wrongArityReply(name string) keyspace.Reply {
	return errorReply("ERR wrong number of arguments for '" + name + "' command")
}

// runDataCommand runs a Redis data command through SpeculativeTx.Run or SpeculativeTx.RunUnrecorded.
func (r *scriptExecution) runDataCommand(
	c contract.Command, run func(*fsmpb.Operation) (keyspace.Reply, error),
) (reply keyspace.Reply) {
	var op *fsmpb.Operation
	if r.err == nil {
		op, r.err = r.encodeOperation(c)
	}
	if r.err == nil && c.Name == "time" && len(c.Args) == 0 {
		op = fsm.TimeOperation(r.time())
	}
	if r.err == nil {
		op.InScript = true
		r.recordAccess(c)
		reply, r.err = run(op)
	}
	if r.err != nil {
		return keyspace.ErrorReply(r.err)
	}
	return reply
}

// recordAccess takes a known command. It ignores those for the script cache, which all scripts use.
func (r *scriptExecution) recordAccess(c contract.Command) {
	if c.DB >= keyspace.Databases {
		return
	}
	command := keyspace.Lookup(c.Name)
	for _, i := range command.KeyIndexes(c.Args) {
		r.keys = r.service.contendedKeys.appendKey(r.keys, c.Args[i])
	}
	if command.Flags&keyspace.Write != 0 {
		r.hasWriteCommand = true
	}
}

// time returns the transaction's time in Unix microseconds.
func (r *scriptExecution) time() int64 {
	if r.micros == 0 {
		r.micros = r.clock.next(r.draft.EarliestTime())
	}
	return r.micros
}

// scriptClock makes the times of a node's scripts increase, including those that are not committed yet or write
// nothing. The zero value is ready.
type scriptClock struct {
	mu   sync.Mutex
	last int64 // Unix microseconds
}

// next returns a time after all that it has returned, and not before earliest.
func (c *scriptClock) next(earliest int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = max(c.last+1, earliest)
	return c.last
}

func (r *scriptExecution) eval(ctx context.Context, c contract.Command) keyspace.Reply {
	keys, err := keyspace.ParseInt(c.Args[1])
	switch {
	case err != nil:
		return keyspace.ErrorReply(err)
	case keys < 0:
		return errorReply("ERR Number of keys can't be negative")
	case keys > int64(len(c.Args)-2):
		return errorReply("ERR Number of keys can't be greater than number of args")
	}
	find := r.compileSource
	if strings.HasPrefix(c.Name, "evalsha") {
		find = r.compileBySHA
	}
	compiled, err := find(c.Args[0])
	if err != nil {
		return keyspace.ErrorReply(err)
	}
	host := scriptHost{scriptExecution: r, db: c.DB, readOnly: strings.HasSuffix(c.Name, "_ro") || compiled.ReadOnly()}
	reply, err := compiled.Run(ctx, script.Invocation{
		Keys: c.Args[2 : 2+keys], Args: c.Args[2+keys:], Call: host.redisCall,
		Limits: script.Limits{Timeout: scriptTimeout, MaxBytes: maxScriptBytes},
	})
	if r.err == nil {
		r.err = err
	}
	return reply
}

// scriptHost serves redis.call for one script.
type scriptHost struct {
	*scriptExecution
	db       int
	readOnly bool
}

func (h *scriptHost) redisCall(words []string) keyspace.Reply {
	command, args := keyspace.Lookup(words[0]), words[1:]
	switch {
	case command == nil && strings.EqualFold(words[0], "select") && len(args) == 1:
		return h.selectDatabase(args[0])
	case command == nil:
		h.Report(session.IncidentUnsupported, redactCommandName(words[0])+" (in a script)")
		return errorReply(keyspace.CodeUnsupported + " Unknown Redis command called from script: " +
			"Hydrastore does not support '" + keyspace.Excerpt(words[0]) + "', or not in scripts")
	case command.CheckArity(args) != nil:
		if len(args) > 0 && errors.Is(command.CheckArity(args), keyspace.UnknownSubcommandError(command.Name, args[0])) {
			return errorReply("ERR Unknown Redis command called from script")
		}
		return errorReply("ERR Wrong number of args calling Redis command from script")
	case h.readOnly && command.Flags&keyspace.Write != 0:
		return errorReply("ERR Write commands are not allowed from read-only scripts.")
	case h.err != nil:
		return keyspace.ErrorReply(h.err)
	}
	reply := h.runDataCommand(contract.Command{DB: h.db, Name: command.Name, Args: args}, h.draft.Run)
	if rejection, ok := errors.AsType[keyspace.Error](h.err); ok && strings.HasPrefix(reply.Str, keyspace.CodeTooLarge) {
		h.err = rejection + keyspace.Error(" (at '"+command.Name+"' in a script)")
	}
	if reply.Kind == keyspace.KindError && h.err == nil {
		h.reportErrorIncident(reply.Str, command.Name)
	}
	return reply
}

func (h *scriptHost) selectDatabase(arg string) keyspace.Reply {
	db, err := keyspace.ParseInt(arg)
	if err == nil && (db < 0 || db >= keyspace.Databases) {
		err = keyspace.ErrDatabase
	}
	if err != nil {
		return keyspace.ErrorReply(err)
	}
	h.db = int(db)
	return keyspace.OK()
}

// redactCommandName hides a word that is too long or has unusual characters for a command name, because it may be a
// misplaced secret.
func redactCommandName(word string) string {
	if len(word) > 14 || strings.Trim(strings.ToLower(word), "abcdefghijklmnopqrstuvwxyz._") != "" {
		return session.OtherIncidents
	}
	return strings.ToLower(word)
}
