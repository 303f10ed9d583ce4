package resp

import (
	"bufio"
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/keyspace"
)

const (
	// smallBuffer is the size of a connection's read buffer. It bounds inline commands, and all commands before AUTH.
	smallBuffer       = 4 << 10
	maxLoginArguments = 16
	// maxBulkBytes is the default of proto-max-bulk-len in Redis. A longer argument is a protocol error.
	maxBulkBytes    = 512 << 20
	maxHeaderBytes  = 32
	argumentCost    = 16  // a string header
	commandOverhead = 192 // a command's entries in a batch
)

// protocolError is malformed input, after which the connection closes.
type protocolError string

func (e protocolError) Error() string { return "ERR Protocol error: " + string(e) }

// frame is a parsed command.
type frame struct {
	words    []string // the name and the arguments; incomplete if rejected
	held     int      // reserved bytes, which the receiver releases
	rejected error    // the command was skipped because of its size
}

// reader parses commands.
type reader struct {
	in            *bufio.Reader
	reserve       func(bytes int) bool
	maxBytes      int // of a command after AUTH
	authenticated bool
	inCommand     bool // a part of a command has been read
}

// next blocks until a command has arrived. Its error is a protocolError or comes from the source.
func (r *reader) next() (f frame, err error) {
	for len(f.words) == 0 && f.rejected == nil && err == nil {
		r.inCommand = false
		var first []byte
		if first, err = r.in.Peek(1); err != nil {
			break
		}
		if r.inCommand = true; first[0] == '*' {
			err = r.multibulk(&f)
		} else {
			err = r.inline(&f)
		}
	}
	return f, err
}

func (r *reader) multibulk(f *frame) error {
	count, err := r.header('*', "invalid multibulk length")
	if err != nil {
		return err
	}
	if !r.authenticated && count > maxLoginArguments {
		return protocolError("unauthenticated multibulk length")
	}
	f.words = make([]string, 0, min(max(count, 0), maxLoginArguments))
	for i := 0; i < count && err == nil; i++ {
		err = r.bulk(f)
	}
	return err
}

func (r *reader) bulk(f *frame) error {
	const invalid protocolError = "invalid bulk length"
	size, err := r.header('$', invalid)
	switch {
	case err != nil:
		return err
	case size < 0 || size > maxBulkBytes:
		return invalid
	case !r.authenticated && f.held+size > smallBuffer:
		return protocolError("unauthenticated bulk length")
	case r.admit(f, size):
		var word string
		word, err = r.read(size)
		f.words = append(f.words, word)
	default:
		_, err = r.in.Discard(size)
	}
	if err != nil {
		return err
	}
	excess, err := r.line(len("\r\n"), invalid)
	if len(excess) > 0 {
		return invalid
	}
	return err
}

// admit reserves memory for the next word, or rejects the frame.
func (r *reader) admit(f *frame, size int) bool {
	if size += argumentCost; f.held == 0 {
		size += commandOverhead
	}
	switch {
	case f.rejected != nil:
	case f.held+size > r.maxBytes:
		f.rejected = keyspace.Error(fmt.Sprintf("%s the command exceeds %d bytes", keyspace.CodeTooLarge, r.maxBytes))
	case len(f.words) == 0 && size <= commandOverhead+argumentCost+maxCommandName:
		// The name is always read, so that EXEC, DISCARD and UNSUBSCRIBE can free an exhausted account.
		if r.reserve(size) {
			f.held = size
		}
	case r.reserve(size):
		f.held += size
	default:
		f.rejected = errBuffersFull
	}
	return f.rejected == nil
}

func (r *reader) read(size int) (string, error) {
	var word strings.Builder
	word.Grow(size)
	for word.Len() < size {
		part, err := r.in.Peek(min(size-word.Len(), max(r.in.Buffered(), 1)))
		if err != nil {
			return "", err
		}
		word.Write(part)
		_, _ = r.in.Discard(len(part))
	}
	return word.String(), nil
}

// header reads a line such as "$5".
func (r *reader) header(kind byte, invalid protocolError) (int, error) {
	line, err := r.line(maxHeaderBytes, invalid)
	if err != nil {
		return 0, err
	}
	if len(line) == 0 || line[0] != kind {
		return 0, protocolError(fmt.Sprintf("expected '%c', got '%.1s'", kind, line))
	}
	n, err := strconv.Atoi(string(line[1:]))
	if err != nil || n > math.MaxInt32 {
		return 0, invalid
	}
	return n, nil
}

// line reads a line of at most limit bytes including its end. The result is valid until the next read.
func (r *reader) line(limit int, tooLong error) ([]byte, error) {
	for searched := 0; searched < limit; {
		data, err := r.in.Peek(min(max(r.in.Buffered(), searched+1), limit))
		if err != nil {
			return nil, err
		}
		if i := bytes.IndexByte(data[searched:], '\n'); i >= 0 {
			_, _ = r.in.Discard(searched + i + 1)
			return bytes.TrimSuffix(data[:searched+i], []byte("\r")), nil
		}
		searched = len(data)
	}
	return nil, tooLong
}

// inline reads a line of words, as health checks send it. It rejects HTTP, which a web page could make a browser send.
func (r *reader) inline(f *frame) error {
	line, err := r.line(smallBuffer, protocolError("too big inline request"))
	if err != nil {
		return err
	}
	for rest := strings.TrimLeft(string(line), spaces); rest != ""; rest = strings.TrimLeft(rest, spaces) {
		var word string
		if word, rest, err = cutWord(rest); err != nil {
			return err
		}
		if len(f.words) == 0 && (strings.EqualFold(word, "post") || strings.EqualFold(word, "host:")) {
			return protocolError("this port does not serve HTTP")
		}
		if r.admit(f, len(word)) {
			f.words = append(f.words, strings.Clone(word))
		}
	}
	return nil
}

const spaces = " \t\r\v\f"

// cutWord splits off the first word of an inline command, with the quoting rules of redis-cli.
func cutWord(line string) (word, rest string, err error) {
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
	if rest == "" || len(rest) > 1 && !strings.Contains(spaces, rest[1:2]) {
		return "", "", protocolError("unbalanced quotes in request")
	}
	return string(text), rest[1:], nil
}

func unescape(s string) (b byte, width int) {
	if r, _, tail, err := strconv.UnquoteChar(s, '"'); err == nil && strings.ContainsAny(s[1:2], "xnrtba") {
		return byte(r), len(s) - len(tail)
	}
	return s[1], 2
}
