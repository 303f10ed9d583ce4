// Package keyspacetest has the tools for comparing commands with Redis: a generator of random commands, and a client
// that preserves the exact types of replies.
package keyspacetest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const timeout = time.Minute

// Client is a RESP2 or RESP3 connection to a trusted server.
type Client struct {
	conn   net.Conn
	reader *bufio.Reader
}

// NewClient wraps a connection, which the caller closes.
func NewClient(conn net.Conn) *Client { return &Client{conn: conn, reader: bufio.NewReader(conn)} }

// Send writes the commands as one pipeline.
func (c *Client) Send(commands ...[]string) error {
	var request []byte
	for _, command := range commands {
		request = fmt.Appendf(request, "*%d\r\n", len(command))
		for _, arg := range command {
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(arg), arg)
		}
	}
	c.conn.SetDeadline(time.Now().Add(timeout))
	_, err := c.conn.Write(request)
	return err
}

// Do sends a pipeline and returns a reply for each command. Error replies are replies, not errors.
func (c *Client) Do(commands ...[]string) ([]keyspace.Reply, error) {
	if err := c.Send(commands...); err != nil {
		return nil, err
	}
	return c.receiveAll(len(commands))
}

// Receive waits up to a minute for the next reply or push message.
func (c *Client) Receive() (keyspace.Reply, error) {
	c.conn.SetDeadline(time.Now().Add(timeout))
	return c.receive()
}

func (c *Client) receiveAll(n int) (replies []keyspace.Reply, err error) {
	replies = make([]keyspace.Reply, n)
	for i := 0; i < n && err == nil; i++ {
		replies[i], err = c.receive()
	}
	return replies, err
}

var kinds = map[byte]keyspace.Kind{
	'_': keyspace.KindNull, '+': keyspace.KindStatus, '-': keyspace.KindError, ':': keyspace.KindInt,
	'$': keyspace.KindBulk, ',': keyspace.KindDouble, '*': keyspace.KindArray, '~': keyspace.KindSet,
	'%': keyspace.KindMap, '>': keyspace.KindPush,
}

func (c *Client) receive() (r keyspace.Reply, err error) {
	line, err := c.reader.ReadString('\n')
	if err != nil {
		return r, err
	}
	kind, known := kinds[line[0]]
	text, terminated := strings.CutSuffix(line[1:], "\r\n")
	n, numberErr := strconv.ParseInt(text, 10, 64)
	r.Kind = kind
	switch {
	case terminated && strings.ContainsAny(line[:1], "_+-,"):
		r.Str = text
	case !known || numberErr != nil:
		err = fmt.Errorf("unexpected reply %q", line)
	case kind == keyspace.KindInt:
		r.Int = n
	case n < 0 && kind == keyspace.KindBulk:
		r = keyspace.Reply{Str: text} // differs from the null of RESP3
	case n < 0:
		r.Kind = keyspace.KindNullArray
	case kind == keyspace.KindBulk:
		data := make([]byte, n+2)
		_, err = io.ReadFull(c.reader, data)
		r.Str = string(data[:n])
	case kind == keyspace.KindMap:
		r.Elems, err = c.receiveAll(2 * int(n))
	default:
		r.Elems, err = c.receiveAll(int(n))
	}
	return r, err
}

// Format prints a reply on one line. Two replies have the same text if a RESP3 client cannot distinguish them.
func Format(r keyspace.Reply) string {
	switch r.Kind {
	case keyspace.KindNull, keyspace.KindNullArray:
		return "nil"
	case keyspace.KindStatus:
		return r.Str
	case keyspace.KindError:
		return "-" + r.Str
	case keyspace.KindInt:
		return strconv.FormatInt(r.Int, 10)
	case keyspace.KindBulk:
		return strconv.Quote(r.Str)
	case keyspace.KindDouble:
		return "double(" + r.Str + ")"
	case keyspace.KindPairMap:
		r.Kind = keyspace.KindMap
	case keyspace.KindPairs:
		var pairs []keyspace.Reply
		for pair := range slices.Chunk(r.Elems, 2) {
			pairs = append(pairs, keyspace.Array(pair...))
		}
		r.Elems = pairs
	}
	elems := make([]string, len(r.Elems))
	for i, e := range r.Elems {
		elems[i] = Format(e)
	}
	prefixes := map[keyspace.Kind]string{keyspace.KindSet: "set", keyspace.KindMap: "map", keyspace.KindPush: "push"}
	return prefixes[r.Kind] + "[" + strings.Join(elems, " ") + "]"
}
