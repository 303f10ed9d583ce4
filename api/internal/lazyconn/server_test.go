package lazyconn_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/lazyconn"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestMain(m *testing.M) { os.Exit(testutil.VerifyNoLeaks(m)) }

// bound is how long a test waits for a fact before it gives up.
const bound = time.Minute

// serve answers with a handler on such connections.
func serve(t *testing.T, s *http.Server, handler http.HandlerFunc) (address string) {
	t.Helper()
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.Handler = handler
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(lazyconn.Listener(raw)) }()
	t.Cleanup(func() {
		if err := s.Shutdown(t.Context()); err != nil {
			_ = s.Close()
		}
		if err := <-ended; !errors.Is(err, http.ErrServerClosed) {
			t.Errorf("serve: %v", err)
		}
	})
	return raw.Addr().String()
}

// client is a connection with what was read of it.
type client struct {
	*testing.T
	*net.TCPConn
	answers *bufio.Reader
}

func connect(t *testing.T, address string) client {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(bound))
	return client{t, conn.(*net.TCPConn), bufio.NewReader(conn)}
}

func (c client) send(text string) {
	c.Helper()
	if _, err := io.WriteString(c.TCPConn, text); err != nil {
		c.Fatal(err)
	}
}

// want reads an answer with that body.
func (c client) want(body string) {
	c.Helper()
	r, err := http.ReadResponse(c.answers, nil)
	if err != nil {
		c.Fatalf("no answer %q: %v", body, err)
	}
	got, err := io.ReadAll(r.Body)
	if err != nil || string(got) != body {
		c.Fatalf("got %q, %v; want %q", got, err, body)
	}
}

// wantEnd waits until the server closes.
func (c client) wantEnd() {
	c.Helper()
	if rest, err := io.ReadAll(c.answers); err != nil || len(rest) > 0 {
		c.Fatalf("got %q, %v; want the end", rest, err)
	}
}

// echo answers with the path and the body.
func echo(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	fmt.Fprintf(w, "%s %s", r.URL.Path, body)
}

func TestRequestsInEveryRhythm(t *testing.T) {
	t.Parallel()
	server := &http.Server{ReadTimeout: bound, WriteTimeout: bound}
	address := serve(t, server, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			time.Sleep(3 * lazyconn.Patience) // the read of one byte has begun
		}
		echo(w, r)
	})
	const head = " HTTP/1.1\r\nHost: x\r\n"
	c := connect(t, address)
	c.send("GET /a" + head + "\r\nGET /slow" + head + "\r\nGET /slow" + head + "\r\n" +
		"POST /b" + head + "Content-Length: 2\r\n\r\nhiGET /c" + head + "\r\n")
	for _, want := range []string{"/a ", "/slow ", "/slow ", "/b hi", "/c "} { // pipelined
		c.want(want)
	}
	c.send("GET /slow" + head + "\r\n")
	time.Sleep(2 * lazyconn.Patience)
	c.send("GET /next" + head + "\r\n") // while the one before is answered
	c.want("/slow ")
	c.want("/next ")
	chunked := "POST /slow" + head + "Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n2\r\nyz\r\n0\r\n\r\n"
	for _, one := range strings.Split(chunked, "") {
		c.send(one) // byte by byte
	}
	c.want("/slow xyz")
	c.send("POST /e" + head + "Expect: 100-continue\r\nContent-Length: 1\r\n\r\n")
	if line, err := c.answers.ReadString('\n'); err != nil || line != "HTTP/1.1 100 Continue\r\n" {
		t.Fatalf("got %q, %v", line, err)
	}
	_, _ = c.answers.ReadString('\n')
	c.send("!")
	c.want("/e !")
	c.send("GET /last" + head + "\r\n")
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	c.want("/last ")
	c.wantEnd()
}

// TestALongRequestLearnsThatItsClientHasLeft, also one that has a body, and the second on a connection.
func TestALongRequestLearnsThatItsClientHasLeft(t *testing.T) {
	t.Parallel()
	left := make(chan bool)
	address := serve(t, &http.Server{}, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			echo(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		select {
		case <-r.Context().Done():
			left <- true
		case <-time.After(bound):
			left <- false
		}
	})
	for _, request := range []string{"GET /wait HTTP/1.1\r\nHost: x\r\n\r\n",
		"POST /wait HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx"} {
		c := connect(t, address)
		c.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n")
		c.want("/ ")
		c.send(request)
		c.Close()
		if !<-left {
			t.Errorf("%q did not learn of it", request)
		}
	}
}

// TestTimeoutsCutOff clients that are slow, each at its place, although earlier requests had later deadlines.
func TestTimeoutsCutOff(t *testing.T) {
	t.Parallel()
	const short = 200 * time.Millisecond
	const request = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	const endless = "GET /endless HTTP/1.1\r\nHost: x\r\n\r\n"
	const cut = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nx"
	for name, test := range map[string]struct {
		server *http.Server
		sent   string
	}{
		"headers":              {&http.Server{ReadHeaderTimeout: short, IdleTimeout: bound}, "GET / HT"},
		"a body":               {&http.Server{ReadTimeout: short, IdleTimeout: bound}, cut},
		"nothing":              {&http.Server{ReadHeaderTimeout: bound, IdleTimeout: short}, ""},
		"an answer nobody has": {&http.Server{WriteTimeout: short, IdleTimeout: bound}, endless},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			failed := make(chan error, 1)
			address := serve(t, test.server, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/endless" {
					var err error
					for piece := make([]byte, 1<<20); err == nil; {
						_, err = w.Write(piece)
					}
					failed <- err
					return
				}
				echo(w, r)
			})
			c := connect(t, address)
			for range 3 {
				c.send(request)
				c.want("/ ")
			}
			c.send(test.sent)
			if strings.Contains(test.sent, "endless") {
				if err := <-failed; !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("got %v, want a time-out", err)
				}
				return
			}
			if _, err := io.ReadAll(c.answers); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the client was not cut off")
			}
		})
	}
}

// TestQuietConnectionsStay: a connection outlives the deadlines of its requests, which stay set below.
func TestQuietConnectionsStay(t *testing.T) {
	t.Parallel()
	const short = 100 * time.Millisecond
	address := serve(t, &http.Server{ReadHeaderTimeout: short, WriteTimeout: short, IdleTimeout: bound}, echo)
	c := connect(t, address)
	for range 4 {
		c.send("GET / HTTP/1.1\r\n") // in two parts, so that the headers are waited for
		c.send("Host: x\r\n\r\n")
		c.want("/ ")
		time.Sleep(2 * short)
	}
}
