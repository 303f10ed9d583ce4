package keyspace

import "github.com/hydrastore/hydrastore/internal/packed"

// Kind is the RESP3 type of a reply. RESP2 clients get the form named in the comment.
type Kind uint8

// The kinds of replies.
const (
	KindNull      Kind = iota // RESP2: null bulk string
	KindNullArray             // Elems are for the server alone; see ResolveLastIDs. RESP2: null array
	KindStatus                // Str
	KindError                 // Str, which starts with a code such as ERR
	KindInt                   // Int
	KindBulk                  // Str
	KindDouble                // Str is the formatted number. RESP2: bulk string
	KindBool                  // Int is 0 or 1. RESP2: integer
	KindBigNumber             // Str. RESP2: bulk string
	KindVerbatim              // Str starts with a format such as "txt:". RESP2: bulk string without it
	KindArray                 // Elems
	KindSet                   // Elems. RESP2: array
	KindMap                   // Elems alternate between key and value. RESP2: flat array
	KindPairs                 // Elems alternate as in a map. RESP3: array of two-element arrays. RESP2: flat array
	KindPush                  // Elems. RESP2: array
	KindPairMap               // Elems alternate as in a map. RESP3: map. RESP2: array of two-element arrays
)

// Reply is the result of a command, independent of the protocol version. The zero Reply is null.
type Reply struct {
	Kind  Kind
	Int   int64
	Str   string
	Elems []Reply
}

// Error is an error reply: a code such as ERR or WRONGTYPE, a space and a message.
type Error string

// Error implements error.
func (e Error) Error() string { return string(e) }

// Errors that many commands share, in the words of Redis: client libraries compare them.
const (
	ErrSyntax     Error = "ERR syntax error"
	ErrNotInteger Error = "ERR value is not an integer or out of range"
	ErrWrongType  Error = "WRONGTYPE Operation against a key holding the wrong kind of value"
	ErrDatabase   Error = "ERR DB index is out of range"
)

// Codes of errors that Redis does not have. They differ from ERR because phpredis turns an ERR reply into false, which
// applications ignore, and raises an exception for codes that it does not know.
const (
	CodeUnsupported = "UNSUPPORTED" // a command or option of Redis that is out of scope
	CodeTooLarge    = "TOOLARGE"    // a value, transaction or reply exceeds a limit
)

// OK returns the status reply OK.
func OK() Reply { return Status("OK") }

// Status returns a simple string.
func Status(s string) Reply { return Reply{Kind: KindStatus, Str: s} }

// ErrorReply returns the error reply for an [Error].
func ErrorReply(err error) Reply { return Reply{Kind: KindError, Str: err.Error()} }

// Int returns an integer.
func Int[N int | int64](n N) Reply { return Reply{Kind: KindInt, Int: int64(n)} }

// Bulk returns a bulk string. It copies a short one, because a reply that waits for a slow client may keep no more in
// memory than its [Reply.Size].
func Bulk(s string) Reply { return Reply{Kind: KindBulk, Str: packed.Detach(s)} }

// Array returns an array.
func Array(elems ...Reply) Reply { return Reply{Kind: KindArray, Elems: elems} }

// Map returns a map of alternating keys and values.
func Map(elems ...Reply) Reply { return Reply{Kind: KindMap, Elems: elems} }

// IsNull reports whether r is one of the two null replies.
func (r Reply) IsNull() bool { return r.Kind == KindNull || r.Kind == KindNullArray }

// Size returns the bytes that r keeps in memory, counting shared strings each time.
func (r Reply) Size() int {
	size := ElementBytes + len(r.Str)
	for _, e := range r.Elems {
		size += e.Size()
	}
	return size
}

// boolAsIntReply returns 1 or 0, which data commands use even in RESP3.
func boolAsIntReply(b bool) Reply {
	if b {
		return Int(1)
	}
	return Int(0)
}

func doubleReply(f float64) Reply { return Reply{Kind: KindDouble, Str: FormatFloat(f)} }

func nullArray() Reply { return Reply{Kind: KindNullArray} }

func bulkOrNull[S ~string](s S, exists bool) Reply {
	if !exists {
		return Reply{}
	}
	return Bulk(string(s))
}

// arrayOf returns an array with one element for each item.
func arrayOf[T any](items []T, reply func(T) Reply) Reply {
	elems := make([]Reply, len(items))
	for i, item := range items {
		elems[i] = reply(item)
	}
	return Array(elems...)
}

// pairsReply returns a reply with two elements for each item.
func pairsReply[T any](items []T, first, second func(T) Reply) Reply {
	elems := make([]Reply, 0, 2*len(items))
	for _, item := range items {
		elems = append(elems, first(item), second(item))
	}
	return Reply{Kind: KindPairs, Elems: elems}
}

func (r Reply) withKind(kind Kind) Reply {
	r.Kind = kind
	return r
}
