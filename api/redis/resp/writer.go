package resp

import (
	"bufio"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const writeBuffer = 16 << 10

var (
	writeBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, writeBuffer) }}
	lineBreaks   = strings.NewReplacer("\r", " ", "\n", " ")
)

// Writer encodes replies. It holds a buffer only from a reply until the next flush. After a write error, which the
// underlying writer must record, it encodes no further elements.
type Writer struct {
	To     io.Writer
	RESP3  bool
	buffer *bufio.Writer
	err    error // of the last write to the buffer
}

// Flush writes the buffered replies and releases the buffer.
func (w *Writer) Flush() {
	if w.buffer != nil {
		_ = w.buffer.Flush()
		w.buffer.Reset(nil)
		writeBuffers.Put(w.buffer)
		w.buffer = nil
	}
}

func (w *Writer) write(s string) {
	if w.buffer == nil {
		w.buffer = writeBuffers.Get().(*bufio.Writer)
		w.buffer.Reset(w.To)
	}
	_, w.err = w.buffer.WriteString(s)
}

func (w *Writer) writeLine(prefix, s string) {
	w.write(prefix)
	w.write(s)
	w.write("\r\n")
}

func (w *Writer) writeInt(prefix string, n int64) {
	w.write(prefix)
	_, _ = w.buffer.Write(append(strconv.AppendInt(w.buffer.AvailableBuffer(), n, 10), '\r', '\n'))
}

func (w *Writer) writeBulk(prefix, s string) {
	w.writeInt(prefix, int64(len(s)))
	w.writeLine("", s)
}

// WriteArrayHeader begins an array. The caller writes its n elements with WriteReply.
func (w *Writer) WriteArrayHeader(n int) { w.writeInt("*", int64(n)) }

// WriteReply buffers one reply in the protocol version of the connection.
//
// It does not recurse. A script can nest a thousand arrays, and a write that blocks would keep a stack frame for each,
// which takes many times the reply's Size.
func (w *Writer) WriteReply(r keyspace.Reply) {
	enclosing := make([][]keyspace.Reply, 0, 4) // the unwritten elements of the outer aggregates
	for unwritten := w.begin(r); w.err == nil; {
		switch {
		case len(unwritten) > 0:
			enclosing = append(enclosing, unwritten[1:])
			unwritten = w.begin(unwritten[0])
		case len(enclosing) > 0:
			last := len(enclosing) - 1
			unwritten = enclosing[last]
			enclosing = enclosing[:last]
		default:
			return
		}
	}
}

// begin writes a simple reply, or the header of an aggregate. It returns the elements that must follow.
func (w *Writer) begin(r keyspace.Reply) []keyspace.Reply {
	if w.RESP3 {
		return w.beginRESP3(r)
	}
	return w.beginRESP2(r)
}

func (w *Writer) beginRESP2(r keyspace.Reply) []keyspace.Reply {
	switch r.Kind {
	case keyspace.KindNull:
		w.writeInt("$", -1)
	case keyspace.KindNullArray:
		w.writeInt("*", -1)
	case keyspace.KindStatus:
		w.writeLine("+", lineBreaks.Replace(r.Str))
	case keyspace.KindError:
		w.writeLine("-", lineBreaks.Replace(r.Str))
	case keyspace.KindInt, keyspace.KindBool:
		w.writeInt(":", r.Int)
	case keyspace.KindBulk, keyspace.KindDouble, keyspace.KindBigNumber:
		w.writeBulk("$", r.Str)
	case keyspace.KindVerbatim:
		w.writeBulk("$", r.Str[len("txt:"):])
	case keyspace.KindPairMap:
		w.writePairs(r.Elems)
	default:
		w.writeInt("*", int64(len(r.Elems)))
		return r.Elems
	}
	return nil
}

func (w *Writer) beginRESP3(r keyspace.Reply) []keyspace.Reply {
	switch r.Kind {
	case keyspace.KindNull, keyspace.KindNullArray:
		w.writeLine("_", "")
	case keyspace.KindDouble:
		w.writeLine(",", r.Str)
	case keyspace.KindBool:
		w.writeLine("#", strconv.FormatBool(r.Int != 0)[:1])
	case keyspace.KindBigNumber:
		w.writeLine("(", lineBreaks.Replace(r.Str))
	case keyspace.KindVerbatim:
		w.writeBulk("=", r.Str)
	case keyspace.KindSet:
		w.writeInt("~", int64(len(r.Elems)))
		return r.Elems
	case keyspace.KindPush:
		w.writeInt(">", int64(len(r.Elems)))
		return r.Elems
	case keyspace.KindMap, keyspace.KindPairMap:
		w.writeInt("%", int64(len(r.Elems)/2))
		return r.Elems
	case keyspace.KindPairs:
		w.writePairs(r.Elems)
	default:
		return w.beginRESP2(r)
	}
	return nil
}

// writePairs writes an array of two-element arrays. A script cannot reply with pairs, so this recursion is shallow.
func (w *Writer) writePairs(elems []keyspace.Reply) {
	w.writeInt("*", int64(len(elems)/2))
	for pair := range slices.Chunk(elems, 2) {
		if w.err != nil {
			return
		}
		w.WriteReply(keyspace.Array(pair...))
	}
}
