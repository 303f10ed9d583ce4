package redis

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/redis/resp"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// commandSpec describes one Redis command. If both run and handle are nil, the command is passed to the session
// service.
type commandSpec struct {
	name  string // lower case; "client|id" for a subcommand
	arity int    // see keyspace.Command
	flags commandFlags
	data  *keyspace.Command // name, arity and keys

	// run returns the reply of a connection command. Inside MULTI, it is called after the transaction has committed.
	run func(*conn, request) (keyspace.Reply, error)
	// prepare returns the data commands that must be executed first, because run needs their replies. They become part of
	// the surrounding transaction.
	prepare func(args []string) []contract.Command
	// handle is used instead of run for a command that writes its own replies. It must release the memory reserved for the
	// request (request.held).
	handle func(*conn, request)

	subcommands map[string]*commandSpec
}

func (s *commandSpec) isDataCommand() bool { return s.run == nil && s.handle == nil }

type commandFlags uint8

const (
	beforeAuth      commandFlags = 1 << iota
	whileSubscribed              // allowed for a RESP2 subscriber
	notQueued                    // runs at once inside MULTI
	notInMulti
	batched        // can join a pipeline batch, because it does not depend on the outcome of earlier commands
	buildsReport   // a few bytes make it build a large reply, so it waits for a slot of its application
	hasCredentials // MONITOR and SLOWLOG hide its arguments
	takesKeys      // exempt from maxConnectionArguments, so it must process its arguments in a slot
)

// request is a call of a command.
type request struct {
	command  *commandSpec // nil if unknown
	words    []string     // as the client sent them
	args     []string     // without the names of command and subcommand
	held     int          // bytes reserved in the connection's account
	prepared []keyspace.Reply
	count    int // of its commands in the transaction

	countsAsWrite bool          // see pipelinePart.writes
	rejected      bool          // it was neither run nor queued
	took          time.Duration // to produce its reply, together with the commands that ran in the same step
}

// commandTable has the commands by name.
type commandTable map[string]*commandSpec

func newCommandTable() commandTable {
	table := commandTable{}
	for _, c := range keyspace.Commands() {
		table[c.Name] = &commandSpec{name: c.Name, arity: c.Arity, data: c}
	}
	for _, name := range []string{"eval", "eval_ro", "evalsha", "evalsha_ro"} {
		data := &keyspace.Command{Name: name, Arity: -3, Keys: keyspace.KeySpec{NumKeys: 2}}
		table[name] = &commandSpec{name: name, arity: data.Arity, data: data}
	}
	for _, c := range slices.Concat(
		[]commandSpec{{name: "script", arity: -2}}, handshakeCommands(), clientCommands(), transactionCommands(),
		subscriptionCommands(), configCommands(), infoCommands(), introspectionCommands(), slowLogCommands(),
	) {
		c.data = &keyspace.Command{Name: c.name, Arity: c.arity}
		if parent, name, ok := strings.Cut(c.name, "|"); ok {
			table[parent].subcommands[name] = &c
		} else {
			c.subcommands = map[string]*commandSpec{}
			table[c.name] = &c
		}
	}
	return table
}

func truncate(s string, n int) string { return s[:min(len(s), n)] }

// resolve finds the command and validates the number of arguments.
func (t commandTable) resolve(words []string) (request, error) {
	r := request{command: t[resp.LowerName(words[0])], words: words, args: words[1:]}
	if r.command == nil {
		return r, errUnknownCommand(words)
	}
	if len(r.command.subcommands) > 0 && len(r.args) > 0 {
		subcommand := r.command.subcommands[resp.LowerName(r.args[0])]
		if subcommand == nil {
			return r, errUnknownSubcommand(r.command.name, r.args[0])
		}
		r.command, r.args = subcommand, r.args[1:]
	}
	return r, r.command.data.CheckArity(words[1:])
}

// dispatch executes a command or adds it to the batch.
func (c *conn) dispatch(f resp.Frame) {
	var r request
	var err error
	if len(f.Words) > 0 {
		r, err = c.server.commands.resolve(f.Words)
	}
	r.held = f.Held
	if c.subscribing.requests > 0 {
		extendsBatch := err == nil && f.Rejected == nil && c.subscribing.canAppend(r) && c.keyspace.Authorized()
		if !extendsBatch {
			c.flushSubscriptionBatch()
		}
	}
	local := err == nil && (r.command.run != nil || r.command.handle != nil || r.command.data.Timeout != nil)
	queued := err == nil && c.multi != nil && r.command.flags&notQueued == 0
	runsNow := local && !queued && r.command.flags&batched == 0
	if err == nil && !queued {
		c.pipeline.add(&r)
	}
	if runsNow || c.batch.isFull() || c.subscriber != nil {
		c.executeBatch()
		c.deliverMessages()
		if c.keyspace != nil && !c.keyspace.Authorized() {
			c.forceLogout()
		}
	}
	switch err = c.validateRequest(r, f.Rejected, err); {
	case !c.canSendReplies():
	case err != nil:
		c.rejectCommand(r, err)
	case queued:
		c.queueInMulti(r)
	default:
		c.start(r)
	}
}

// start runs a valid request, or adds it to the batch.
func (c *conn) start(r request) {
	if r.command.name != "exec" { // it follows the commands of its transaction
		c.feedMonitors(r, c.client.db)
	}
	if r.command.name != "watch" {
		c.watches.retryable = nil
	}
	switch {
	case r.command.handle != nil:
		r.command.handle(c, r)
	case r.command.data.Awaits == keyspace.TypeStream:
		c.blockingRead(r)
	case r.command.data.Timeout != nil:
		c.blockingPop(r)
	default:
		c.enqueueCommand(r)
	}
}

// validateRequest returns the error that rejects a request in the current state of the connection.
func (c *conn) validateRequest(r request, sizeErr, syntaxErr error) error {
	switch {
	case c.keyspace == nil && (r.command == nil || r.command.flags&beforeAuth == 0):
		return errNoAuth
	case sizeErr != nil:
		if !errors.Is(sizeErr, resp.ErrBuffersFull) {
			c.reportTooLarge(r)
		}
		return sizeErr
	case syntaxErr != nil:
		if r.command == nil {
			c.server.metrics.unknown.Inc()
		}
		return syntaxErr
	case c.multi != nil && r.command.flags&notInMulti != 0:
		return unsupportedError(commandDisplayName(r.command.name) + " inside MULTI")
	case c.pipeline.hasFailedSwitch() && r.command.isDataCommand():
		return errFailedSwitch
	case c.pipeline.isLateWrite(r):
		return errLateWrite()
	case c.monitor != nil && r.command.isDataCommand():
		return errMonitorUsesKeys
	case c.subscriber != nil && !c.out.RESP3 && r.command.flags&whileSubscribed == 0:
		return keyspace.Error("ERR Can't execute '" + r.command.name +
			"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	case r.command.run != nil && r.command.flags&takesKeys == 0:
		return c.limitArguments(r, maxConnectionArguments)
	}
	return nil
}

func commandDisplayName(name string) string {
	return strings.ToUpper(strings.ReplaceAll(name, "|", " "))
}

// constantReply implements a command whose reply never changes.
func constantReply(reply keyspace.Reply) func(*conn, request) (keyspace.Reply, error) {
	return func(*conn, request) (keyspace.Reply, error) { return reply, nil }
}

func verbatimReply(text string) keyspace.Reply {
	return keyspace.Reply{Kind: keyspace.KindVerbatim, Str: "txt:" + text}
}

func bulkReplies(words ...string) []keyspace.Reply {
	elems := make([]keyspace.Reply, len(words))
	for i, word := range words {
		elems[i] = keyspace.Bulk(word)
	}
	return elems
}
