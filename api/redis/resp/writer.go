package resp

import (
	"bufio"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hydrastore/hydrastore/keyspace"
)

const writeBuffer = 16 << 10

var (
	writeBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, writeBuffer) }}
	lineBreaks   = strings.NewReplacer("\r", " ", "\n", " ")
)

// Writer encodes replies. It has a buffer only between a reply and the next flush. The destination keeps write errors.
type Writer struct {
	To     io.Writer
	RESP3  bool
	buffer *bufio.Writer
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
	_, _ = w.buffer.WriteString(s)
}

func (w *Writer) line(prefix, s string) {
	w.write(prefix)
	w.write(s)
	w.write("\r\n")
}

func (w *Writer) number(prefix string, n int64) {
	w.write(prefix)
	_, _ = w.buffer.Write(append(strconv.AppendInt(w.buffer.AvailableBuffer(), n, 10), '\r', '\n'))
}

func (w *Writer) bulk(prefix, s string) {
	w.number(prefix, int64(len(s)))
	w.line("", s)
}

func (w *Writer) aggregate(prefix string, n int, elems []keyspace.Reply) {
	w.number(prefix, int64(n))
	for _, e := range elems {
		w.Reply(e)
	}
}

// ArrayHeader begins an array. The caller writes its n elements with Reply.
func (w *Writer) ArrayHeader(n int) { w.number("*", int64(n)) }

// Reply buffers one reply in the protocol version of the connection.
func (w *Writer) Reply(r keyspace.Reply) {
	if w.RESP3 {
		w.replyRESP3(r)
	} else {
		w.replyRESP2(r)
	}
}

func (w *Writer) replyRESP2(r keyspace.Reply) {
	switch r.Kind {
	case keyspace.KindNull:
		w.number("$", -1)
	case keyspace.KindNullArray:
		w.number("*", -1)
	case keyspace.KindStatus:
		w.line("+", lineBreaks.Replace(r.Str))
	case keyspace.KindError:
		w.line("-", lineBreaks.Replace(r.Str))
	case keyspace.KindInt, keyspace.KindBool:
		w.number(":", r.Int)
	case keyspace.KindBulk, keyspace.KindKey, keyspace.KindDouble, keyspace.KindBigNumber:
		w.bulk("$", r.Str)
	case keyspace.KindVerbatim:
		w.bulk("$", r.Str[len("txt:"):])
	default:
		w.aggregate("*", len(r.Elems), r.Elems)
	}
}

func (w *Writer) replyRESP3(r keyspace.Reply) {
	switch r.Kind {
	case keyspace.KindNull, keyspace.KindNullArray:
		w.line("_", "")
	case keyspace.KindDouble:
		w.line(",", r.Str)
	case keyspace.KindBool:
		w.line("#", strconv.FormatBool(r.Int != 0)[:1])
	case keyspace.KindBigNumber:
		w.line("(", lineBreaks.Replace(r.Str))
	case keyspace.KindVerbatim:
		w.bulk("=", r.Str)
	case keyspace.KindSet:
		w.aggregate("~", len(r.Elems), r.Elems)
	case keyspace.KindPush:
		w.aggregate(">", len(r.Elems), r.Elems)
	case keyspace.KindMap:
		w.aggregate("%", len(r.Elems)/2, r.Elems)
	case keyspace.KindPairs:
		w.number("*", int64(len(r.Elems)/2))
		for pair := range slices.Chunk(r.Elems, 2) {
			w.aggregate("*", len(pair), pair)
		}
	default:
		w.replyRESP2(r)
	}
}
