package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	lua "github.com/yuin/gopher-lua"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// Invocation is the input of one run.
type Invocation struct {
	Keys, Args []string // KEYS and ARGV

	// RESP3 is set if the client uses RESP3. The script's result does not depend on it, because each kind of reply has a
	// RESP2 form.
	RESP3 bool

	// Call executes a command for redis.call, on the goroutine of Run. args starts with the command's name and may be
	// retained. Errors are replies of KindError. Run cannot interrupt Call.
	Call func(args []string) keyspace.Reply

	Limits Limits
}

// runState is the state of one execution. It is the context of its interpreter states, which is how the shared library
// functions find it.
type runState struct {
	context.Context
	in  Invocation
	env *environment

	allocated int   // bytes
	aborted   error // once set, no more Lua code runs

	states    []*lua.LState // one per level of protected calls
	level     int
	errorLine int // of the latest error

	keys, args *lua.LTable
	resp3      bool // set by redis.setresp
	json       jsonSettings
	random     rand.PCG
}

// Run executes the script. An error in the script is a reply of KindError. If a limit is exceeded, ctx ends, or Call or
// the interpreter panics, Run returns a [keyspace.Error] with the code [CodeLimit] instead, and the caller should
// discard the effects of the script's commands.
func (s *Script) Run(ctx context.Context, in Invocation) (keyspace.Reply, error) {
	in.Limits.Timeout = cmp.Or(in.Limits.Timeout, DefaultLimits().Timeout)
	in.Limits.MaxBytes = cmp.Or(in.Limits.MaxBytes, DefaultLimits().MaxBytes)
	limited, cancel := context.WithTimeout(ctx, in.Limits.Timeout)
	defer cancel()
	r := &runState{Context: limited, in: in, env: sharedEnvironment(), json: defaultJSONSettings()}
	r.random.Seed(rand.Uint64(), rand.Uint64())

	var reply keyspace.Reply
	thrown := r.runProtected(func(c luaCall) {
		r.keys, r.args = c.stringArray(in.Keys), c.stringArray(in.Args)
		reply = c.luaToReply(c.invoke(&lua.LFunction{Proto: s.proto, Env: r.env.scope}), 0)
	})
	switch {
	case thrown == nil:
		return reply, nil
	case r.aborted != nil:
		return keyspace.Reply{}, r.aborted
	case ctx.Err() != nil:
		return keyspace.Reply{}, limitError("was canceled")
	case limited.Err() != nil:
		return keyspace.Reply{}, limitError("exceeded the time limit of %v", in.Limits.Timeout)
	}
	message := fmt.Sprintf("%s script: %s, on @%s:%d.", errorMessage(thrown), s.sha, chunkName, r.errorLine)
	return keyspace.Reply{Kind: keyspace.KindError, Str: singleLine(message)}, nil
}

// runProtected runs body and returns the value that it threw, or nil. Each level has its own interpreter state, because
// gopher-lua closes all upvalues of a state on an error, including those of functions that continue.
func (r *runState) runProtected(body func(luaCall)) lua.LValue {
	if r.level == len(r.states) {
		r.states = append(r.states, r.newState())
	}
	state := r.states[r.level]
	r.level++
	state.Push(newFunction("?", func(c luaCall) int {
		defer c.recordErrorLineOrAbort()
		body(c)
		return 0
	}))
	err := state.PCall(0, 0, nil)
	r.level--
	if thrown, ok := errors.AsType[*lua.ApiError](err); ok {
		return thrown.Object
	}
	return nil
}

// recordErrorLineOrAbort records the line of a Lua error, and makes any other panic abort the run.
func (c luaCall) recordErrorLineOrAbort() {
	cause := recover()
	if cause == nil {
		return
	}
	c.errorLine = cmp.Or(c.callerLine(0), c.callerLine(1), c.callerLine(2))
	thrown, ok := cause.(*lua.ApiError)
	switch {
	case ok:
	case c.isEnteringFunction():
		thrown = &lua.ApiError{Object: lua.LString("stack overflow")}
	default:
		c.aborted = limitError("failed with an internal error: %v", cause)
		thrown = &lua.ApiError{Object: lua.LNil}
	}
	thrown.StackTrace = "omitted" // if empty, PCall would build a stack trace, whose cost no script limit covers
	panic(thrown)
}

// isEnteringFunction reports whether the innermost call is of a Lua function that has not run an instruction yet. If
// its frame overflows the stack, gopher-lua 1.1.2 finds no line for the message and panics with a Go error instead.
func (c luaCall) isEnteringFunction() bool {
	frame, ok := c.GetStack(0)
	if !ok {
		return false
	}
	_, err := c.GetInfo("l", frame, lua.LNil)
	return err == nil && frame.CurrentLine == 0 // -1 for a Go function
}

func (r *runState) newState() *lua.LState {
	state := lua.NewState(lua.Options{
		SkipOpenLibs:     true,
		CallStackSize:    maxCallDepth,
		RegistrySize:     128,
		RegistryGrowStep: maxStackSlots / 8,
		RegistryMaxSize:  maxStackSlots,
	})
	state.SetContext(r)
	state.SetMetatable(lua.LString(""), r.env.stringMetatable)
	for _, sample := range []lua.LValue{lua.LNil, lua.LFalse, lua.LNumber(0), &lua.LFunction{}} {
		state.SetMetatable(sample, r.env.scalarMetatable)
	}
	return state
}

func errorMessage(thrown lua.LValue) string {
	if message, ok := stringField(thrown, "err"); ok {
		return sanitizeReplyLine(message)
	}
	if thrown.Type() == lua.LTTable {
		return "ERR unknown error"
	}
	return "ERR " + sanitizeReplyLine(rawToString(thrown))
}
