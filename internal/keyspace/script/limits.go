package script

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unsafe"

	lua "github.com/yuin/gopher-lua"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

// CodeLimit is the code of the errors that [Script.Run] returns.
const CodeLimit = "SCRIPTLIMIT"

// Limits bounds one run. A zero field takes its value from [DefaultLimits].
type Limits struct {
	// Timeout is the max wall-clock time, including the time in commands. A run overshoots it by the operation in
	// progress, such as a lookup with a very long key.
	Timeout time.Duration

	// MaxBytes bounds the estimated size of all strings, tables, closures, command arguments and replies that the run
	// creates, whether or not they are still reachable. The interpreter's stacks have fixed limits of their own.
	MaxBytes int
}

// DefaultLimits returns 1 s and 64 MiB.
func DefaultLimits() Limits { return Limits{Timeout: time.Second, MaxBytes: 64 << 20} }

const (
	maxCallDepth  = 256    // per interpreter state, which allocates all frames at once
	maxValues     = 8000   // results of a library function: LUAI_MAXCSTACK of Lua 5.1
	maxStackSlots = 20_000 // per interpreter state: enough to pass maxValues through a vararg function
	maxNesting    = 1000   // of replies, JSON, MessagePack and pattern items
	freeStates    = 4      // interpreter states that are not charged
	freeResults   = 8      // of a protected call that are not charged
)

// Estimated sizes in bytes. TestRun_HeapStaysNearMaxBytes compares them with the heap.
const (
	tableCost   = 512 // with the first groups of its maps
	slotCost    = 32  // an array element and its boxed value
	entryCost   = 128 // any other table entry, which gopher-lua keeps in two maps and a slice
	closureCost = 128
	upvalueCost = 256 // a captured number keeps a whole block of gopher-lua's number allocator alive
	replyCost   = 64
	stateCost   = 4 << 20 // full stacks
)

const readOnlyMessage = "Attempt to modify a readonly table"

func limitError(format string, args ...any) error {
	return keyspace.Error(CodeLimit + " script " + singleLine(fmt.Sprintf(format, args...)))
}

// checkInterrupt aborts the script if it has been canceled or has exceeded a limit. Every loop that can take longer
// than one pass over a value must call it.
func (c luaCall) checkInterrupt() {
	if c.aborted != nil || c.Err() != nil {
		c.throw(lua.LNil)
	}
}

// chargeMemory counts bytes that are about to be allocated against the script's memory limit, and checks whether the
// script must abort.
func (c luaCall) chargeMemory(bytes int) { c.chargeMemoryForItems(1, bytes) }

// chargeMemoryForItems charges count times size bytes without overflow.
func (c luaCall) chargeMemoryForItems(count, size int) {
	if c.aborted == nil && float64(count)*float64(size) > float64(c.in.Limits.MaxBytes-c.allocated) {
		c.aborted = limitError("exceeded the memory limit of %d bytes", c.in.Limits.MaxBytes)
	}
	c.checkInterrupt()
	c.allocated += count * size
}

func (c luaCall) newTable() *lua.LTable {
	c.chargeMemory(tableCost)
	return c.CreateTable(1, 1) // with capacity 0, gopher-lua would allocate 32 entries on the first write
}

// requireWritable returns t, or raises a Lua error if t is a read-only table shared by all script runs. Every table
// write must call it.
func (c luaCall) requireWritable(t *lua.LTable) *lua.LTable {
	if c.env.readOnly[t] {
		c.throw(lua.LString(readOnlyMessage))
	}
	return t
}

// rawSet is t[key] = value without metamethods.
func (c luaCall) rawSet(t *lua.LTable, key, value lua.LValue) {
	c.requireWritable(t)
	n, _ := key.(lua.LNumber)
	c.checkInterrupt()
	switch i := arrayIndex(key); {
	case key == lua.LNil:
		c.throwf("table index is nil")
	case math.IsNaN(float64(n)):
		c.throwf("table index is NaN")
	case t.RawGet(key) != lua.LNil:
		if value == lua.LNil && i > 0 && i == t.Len() {
			// shrink the array instead of storing nil: Len scans trailing nils, which would make popping a stack quadratic
			t.Remove(i)
			return
		}
	case value == lua.LNil:
		return
	case i > 0: // gopher-lua fills the array up to the index
		c.chargeMemoryForItems(max(i-t.Len(), 0), slotCost)
	default:
		c.chargeMemory(entryCost)
		key = reallocateIfNumber(key)
	}
	t.RawSet(key, reallocateIfNumber(value))
}

func isPositiveInteger(n lua.LNumber) bool { return n >= 1 && float64(n) == math.Floor(float64(n)) }

// arrayIndex returns key if gopher-lua stores it in a table's array, and otherwise 0.
func arrayIndex(key lua.LValue) int {
	if n, _ := key.(lua.LNumber); isPositiveInteger(n) && n < lua.LNumber(lua.MaxArrayIndex) {
		return int(n)
	}
	return 0
}

// reallocateIfNumber copies a number out of the block in which gopher-lua allocated it, so that the block can be
// collected.
func reallocateIfNumber(v lua.LValue) lua.LValue {
	if n, ok := v.(lua.LNumber); ok {
		return n
	}
	return v
}

// unsafeStringBytes returns the bytes of s without a copy, which would count against the script's memory limit. The
// caller must not change the result.
func unsafeStringBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// memoryLimitedBuffer builds a string and counts its bytes against the script's memory limit.
type memoryLimitedBuffer struct {
	c    luaCall
	text strings.Builder
}

func (b *memoryLimitedBuffer) write(parts ...string) {
	for _, part := range parts {
		b.c.chargeMemory(len(part))
		b.text.Grow(len(part)) // doubles, which leaves less garbage than append
		b.text.WriteString(part)
	}
}

func (b *memoryLimitedBuffer) value() lua.LValue { return lua.LString(b.text.String()) }
