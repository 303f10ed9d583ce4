package appdb

import (
	"slices"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Internal operations that a transaction may contain in addition to the Redis commands of package keyspace.
const (
	OpWatch          = "#watch"           // key → [token, exists]
	OpDeleteSessions = "#delete-sessions" // deletes a batch of sessions; replies whether any are left in the database
	opReclassify     = "#reclassify"      // see KeyInfo.ConvertToSessionOperation
	opTime           = "#time"            // see TimeOperation
	OpCacheScript    = "#cache-script"    // see CacheScriptOperation
	OpLoadScript     = "#load-script"     // see LoadScriptOperation
)

const errMalformedOperation keyspace.Error = "ERR malformed operation"

// InternalOperations returns the names of the operations that are not Redis commands.
func InternalOperations() []string {
	return []string{"", OpWatch, OpDeleteSessions, opReclassify, opTime, OpCacheScript, OpLoadScript}
}

// IsKnownOperation reports whether this release can apply an operation.
func IsKnownOperation(name string) bool {
	return keyspace.Lookup(name) != nil || slices.Contains(InternalOperations(), name)
}

// execute runs one operation. The reply is meaningless if o.err is set afterwards.
func (o *overlay) execute(op *fsmpb.Operation) (reply keyspace.Reply) {
	if slices.ContainsFunc(op.Args, func(arg []byte) bool { return len(arg) > contract.MaxApplicationValueBytes }) {
		o.fail(ErrValueTooLarge(o.maxValueBytes))
	}
	if op.Db > ScriptDatabase {
		o.fail(errMalformedOperation + ": db is out of range")
	}
	if o.Charge(argumentsCost(op)) != nil {
		return keyspace.Reply{}
	}
	o.operationState = operationState{op: op, command: keyspace.Lookup(op.Name), hints: op.Hints, startWork: o.work}
	d := database{o, int(op.Db)}
	if o.command == nil {
		o.args = argumentsOf(op)
		return o.newReply(d.runInternal(o.args))
	}
	var tx keyspace.Tx = d
	if o.lock != nil {
		tx = unlockedDatabase{d}
	}
	o.withoutLock(func() {
		o.args = argumentsOf(op)
		reply = o.newReply(runCommand(o.command, tx, o.args))
	})
	o.checkBuiltBytes()
	if o.isSuppressed && o.isUpdateOnly() {
		return keyspace.Reply{Kind: keyspace.KindNull}
	}
	return reply
}

func argumentsOf(op *fsmpb.Operation) []string {
	args := make([]string, len(op.Args))
	for i, arg := range op.Args {
		args[i] = string(arg)
	}
	return args
}

// newReply turns the results of an operation into its reply, and charges for that.
func (o *overlay) newReply(reply keyspace.Reply, err error) keyspace.Reply {
	if err != nil {
		reply = keyspace.ErrorReply(err)
	}
	o.chargeReply(reply)
	return reply
}

func runCommand(c *keyspace.Command, tx keyspace.Tx, args []string) (keyspace.Reply, error) {
	if err := c.CheckArity(args); err != nil {
		return keyspace.Reply{}, err
	}
	return c.Run(tx, args)
}

func (d database) runInternal(args []string) (keyspace.Reply, error) {
	switch name := d.op.Name; {
	case name == OpWatch && len(args) == 1:
		return d.watch(args[0]), nil
	case name == opReclassify && len(args) == 2 && len(d.hints) == 1:
		return d.reclassify(args[0], args[1], d.hints[0]), nil
	case name == opTime && len(args) == 1:
		return d.time(args[0])
	case name == OpCacheScript && len(args) == 2:
		d.cacheScript(args[0], args[1])
		return keyspace.OK(), nil
	case name == OpLoadScript && len(args) == 2:
		d.loadScript(args[0], args[1])
		return keyspace.OK(), nil
	case name == OpDeleteSessions:
		return boolReply(d.deleteSessions()), nil
	}
	return keyspace.Reply{}, errMalformedOperation + ": args or hints do not fit the name"
}

func boolReply(b bool) keyspace.Reply {
	if b {
		return keyspace.Int(1)
	}
	return keyspace.Int(0)
}

// isUnconditional reports whether the running operation is a client's command that stores its arguments whatever the
// key holds.
func (o *overlay) isUnconditional() bool {
	return o.isUnguardedCommand() && o.command.Unconditional != nil && o.command.Unconditional(o.args)
}

// isUpdateOnly reports whether the running operation is a client's command that stores its arguments if the key
// exists, whatever it holds.
func (o *overlay) isUpdateOnly() bool {
	return o.isUnguardedCommand() && o.command.UpdateOnly != nil && o.command.UpdateOnly(o.args)
}

// isUnguardedCommand reports whether the running operation is a command that depends on no script and no WATCH.
func (o *overlay) isUnguardedCommand() bool {
	return o.command != nil && !o.op.InScript && len(o.tx.Watches) == 0
}
