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

func (w *Writer) writeAggregate(prefix string, n int, elems []keyspace.Reply) {
	w.writeInt(prefix, int64(n))
	for _, e := range elems {
		if w.err != nil {
			return
		}
		w.WriteReply(e)
	}
}

// WriteArrayHeader begins an array. The caller writes its n elements with WriteReply.
func (w *Writer) WriteArrayHeader(n int) { w.writeInt("*", int64(n)) }

// WriteReply buffers one reply in the protocol version of the connection.
func (w *Writer) WriteReply(r keyspace.Reply) {
	if w.RESP3 {
		w.writeRESP3(r)
	} else {
		w.writeRESP2(r)
	}
}

func (w *Writer) writeRESP2(r keyspace.Reply) {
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
		w.writeAggregate("*", len(r.Elems), r.Elems)
	}
}

func (w *Writer) writeRESP3(r keyspace.Reply) {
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
		w.writeAggregate("~", len(r.Elems), r.Elems)
	case keyspace.KindPush:
		w.writeAggregate(">", len(r.Elems), r.Elems)
	case keyspace.KindMap, keyspace.KindPairMap:
		w.writeAggregate("%", len(r.Elems)/2, r.Elems)
	case keyspace.KindPairs:
		w.writePairs(r.Elems)
	default:
		w.writeRESP2(r)
	}
}

// writePairs writes an array of two-element arrays.
func (w *Writer) writePairs(elems []keyspace.Reply) {
	w.writeInt("*", int64(len(elems)/2))
	for pair := range slices.Chunk(elems, 2) {
		if w.err != nil {
			return
		}
		w.writeAggregate("*", len(pair), pair)
	}
}
