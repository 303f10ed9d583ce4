// Package resp is the wire format of Redis, RESP2 and RESP3: it parses commands within a memory limit and encodes
// replies. See https://redis.io/docs/latest/develop/reference/protocol-spec/.
package resp

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const (
	// MaxCommandName exceeds the length of every name of a command, subcommand or option.
	MaxCommandName = 32
	// BufferSize is the size of a connection's read buffer. It bounds inline commands, and all commands before AUTH.
	BufferSize        = 4 << 10
	maxLoginArguments = 16
	// maxBulkBytes is the default of proto-max-bulk-len in Redis. A longer argument is a protocol error.
	maxBulkBytes    = 512 << 20
	maxHeaderBytes  = 32
	argumentCost    = 16  // a string header
	commandOverhead = 192 // a command's entries in a batch
)

// ErrBuffersFull is the error for a command for which Reader.Reserve could not reserve memory.
const ErrBuffersFull keyspace.Error = "OOM this application's share of the connection buffers is full; " +
	"retry later or send less"

// ProtocolError is malformed input, after which the connection closes.
type ProtocolError string

func (e ProtocolError) Error() string { return "ERR Protocol error: " + string(e) }

// Frame is a parsed command.
type Frame struct {
	Words    []string // the name and the arguments; incomplete if rejected
	Held     int      // reserved bytes, which the receiver releases
	Rejected error    // the command was skipped because of its size
	Skipped  int      // bytes of the arguments that are missing from Words
}

// Reader parses commands.
type Reader struct {
	In            *bufio.Reader
	Reserve       func(bytes int) bool // charges memory to the connection; false = none is left
	MaxBytes      int                  // of a command after AUTH
	Authenticated bool
	InCommand     bool // only a part of a command has been read
	PartialWords  int  // of that part
}

// Next blocks until a command has arrived. Its error is a ProtocolError or comes from the source.
func (r *Reader) Next() (f Frame, err error) {
	for len(f.Words) == 0 && f.Rejected == nil && err == nil {
		var first []byte
		if first, err = r.In.Peek(1); err != nil {
			break
		}
		r.InCommand = true
		if first[0] == '*' {
			err = r.readMultibulk(&f)
		} else {
			err = r.readInline(&f)
		}
		r.InCommand, r.PartialWords = false, 0
	}
	return f, err
}

func (r *Reader) readMultibulk(f *Frame) error {
	count, err := r.readLengthHeader('*', "invalid multibulk length")
	if err != nil {
		return err
	}
	if !r.Authenticated && count > maxLoginArguments {
		return ProtocolError("unauthenticated multibulk length")
	}
	f.Words = make([]string, 0, min(max(count, 0), maxLoginArguments))
	for i := 0; i < count && err == nil; i++ {
		err = r.readBulk(f)
	}
	return err
}

func (r *Reader) readBulk(f *Frame) error {
	const invalid ProtocolError = "invalid bulk length"
	size, err := r.readLengthHeader('$', invalid)
	switch {
	case err != nil:
		return err
	case size < 0 || size > maxBulkBytes:
		return invalid
	case !r.Authenticated && f.Held+size > BufferSize:
		return ProtocolError("unauthenticated bulk length")
	case r.reserveArgumentMemory(f, size):
		var word string
		word, err = r.readString(size)
		f.Words = append(f.Words, word)
		r.PartialWords++
	default:
		f.Skipped += size
		_, err = r.In.Discard(size)
	}
	if err != nil {
		return err
	}
	excess, err := r.readLine(len("\r\n"), invalid)
	if len(excess) > 0 {
		return invalid
	}
	return err
}

// reserveArgumentMemory reserves memory for the next word, or rejects the frame.
func (r *Reader) reserveArgumentMemory(f *Frame, size int) bool {
	size += argumentCost
	if f.Held == 0 {
		size += commandOverhead
	}
	switch {
	case f.Rejected != nil:
	case f.Held+size > r.MaxBytes:
		f.Rejected = keyspace.Error(fmt.Sprintf("%s the command exceeds %d bytes", keyspace.CodeTooLarge, r.MaxBytes))
	case len(f.Words) == 0 && size <= commandOverhead+argumentCost+MaxCommandName:
		// The command name is read even without memory, so that EXEC, DISCARD and UNSUBSCRIBE can still run and free some.
		if r.Reserve(size) {
			f.Held = size
		}
	case r.Reserve(size):
		f.Held += size
	default:
		f.Rejected = ErrBuffersFull
	}
	return f.Rejected == nil
}

func (r *Reader) readString(size int) (string, error) {
	var word strings.Builder
	word.Grow(size)
	for word.Len() < size {
		part, err := r.In.Peek(min(size-word.Len(), max(r.In.Buffered(), 1)))
		if err != nil {
			return "", err
		}
		word.Write(part)
		_, _ = r.In.Discard(len(part))
	}
	return word.String(), nil
}

// readLengthHeader reads a line such as "$5".
func (r *Reader) readLengthHeader(kind byte, errInvalid ProtocolError) (int, error) {
	line, err := r.readLine(maxHeaderBytes, errInvalid)
	if err != nil {
		return 0, err
	}
	if len(line) == 0 || line[0] != kind {
		return 0, ProtocolError(fmt.Sprintf("expected '%c', got '%.1s'", kind, line))
	}
	n, err := strconv.Atoi(string(line[1:]))
	if err != nil || n > math.MaxInt32 {
		return 0, errInvalid
	}
	return n, nil
}

// readLine reads a line of at most limit bytes including its end. The result is valid until the next read.
func (r *Reader) readLine(limit int, errTooLong error) ([]byte, error) {
	for searched := 0; searched < limit; {
		data, err := r.In.Peek(min(max(r.In.Buffered(), searched+1), limit))
		if err != nil {
			return nil, err
		}
		if i := bytes.IndexByte(data[searched:], '\n'); i >= 0 {
			_, _ = r.In.Discard(searched + i + 1)
			return bytes.TrimSuffix(data[:searched+i], []byte("\r")), nil
		}
		searched = len(data)
	}
	return nil, errTooLong
}

// readInline reads a line of words, as health checks send it. It rejects HTTP, which a web page could make a browser
// send.
func (r *Reader) readInline(f *Frame) error {
	line, err := r.readLine(BufferSize, ProtocolError("too big inline request"))
	if err != nil {
		return err
	}
	for rest := strings.TrimLeft(string(line), spaces); rest != ""; rest = strings.TrimLeft(rest, spaces) {
		if !r.Authenticated && len(f.Words) == maxLoginArguments {
			return ProtocolError("unauthenticated multibulk length")
		}
		var word string
		if word, rest, err = cutInlineArgument(rest); err != nil {
			return err
		}
		if len(f.Words) == 0 && (strings.EqualFold(word, "post") || strings.EqualFold(word, "host:")) {
			return ProtocolError("this port does not serve HTTP")
		}
		if r.reserveArgumentMemory(f, len(word)) {
			f.Words = append(f.Words, strings.Clone(word))
		}
	}
	return nil
}

const spaces = " \t\r\v\f"

// cutInlineArgument splits off the first word of an inline command, with the quoting rules of redis-cli.
func cutInlineArgument(line string) (word, rest string, err error) {
	i := strings.IndexAny(line, spaces+`"'`)
	if i < 0 {
		return line, "", nil
	}
	if strings.Contains(spaces, line[i:i+1]) {
		return line[:i], line[i:], nil
	}
	text, quote := []byte(line[:i]), line[i]
	for rest = line[i+1:]; rest != "" && rest[0] != quote; {
		b, width := rest[0], 1
		if b == '\\' && len(rest) > 1 && (quote == '"' || rest[1] == quote) {
			b, width = unescape(rest)
		}
		text, rest = append(text, b), rest[width:]
	}
	textFollowsQuote := len(rest) > 1 && !strings.Contains(spaces, rest[1:2])
	if rest == "" || textFollowsQuote {
		return "", "", ProtocolError("unbalanced quotes in request")
	}
	return string(text), rest[1:], nil
}

func unescape(s string) (b byte, width int) {
	if r, _, tail, err := strconv.UnquoteChar(s, '"'); err == nil && strings.ContainsAny(s[1:2], "xnrtba") {
		return byte(r), len(s) - len(tail)
	}
	return s[1], 2
}
