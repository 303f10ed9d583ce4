//go:build integration

package script_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

func TestExamples_MatchRedis(t *testing.T) {
	t.Parallel()
	_, err := redistest.Path()
	testutil.RequireExternal(t, err)
	server, err := redistest.Start(t.Context(), t.TempDir(), redistest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Stop()
	conn, err := net.Dial("tcp", server.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	reader := bufio.NewReader(conn)
	send := func(command string) string {
		fmt.Fprint(conn, command, "\r\n")
		return readReply(t, reader)
	}
	isRedis7 := strings.Contains(send("HELLO 3"), `$"version" $"7.`)
	send("HSET hash f v")
	send("SADD set m")
	send("ZADD zset 1.5 m")
	for _, e := range examples(t) {
		send("SCRIPT FLUSH") // resets the settings of cjson
		if e.needsRedis8 && isRedis7 {
			t.Logf("needs Redis 8: %s", e.source)
		} else if got := send(fmt.Sprintf("EVAL %q 1 key 5 b", e.source)); got != e.want {
			t.Errorf("%s\n got %s\nwant %s", e.source, got, e.want)
		}
	}
}

// readReply renders a reply from the wire. Client libraries would hide its types.
func readReply(t *testing.T, r *bufio.Reader) string {
	line, err := r.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	line = strings.TrimSuffix(line, "\r\n")
	n, _ := strconv.Atoi(line[1:])
	switch line[0] {
	case '$', '=':
		data := make([]byte, n+2)
		if _, err := io.ReadFull(r, data); err != nil {
			t.Fatal(err)
		}
		return line[:1] + `"` + escape(string(data[:n])) + `"`
	case '%':
		n *= 2
		fallthrough
	case '*', '~':
		var elems []string
		for range n {
			elems = append(elems, readReply(t, r))
		}
		return fmt.Sprint(line[:1], elems)
	}
	return escape(line)
}
