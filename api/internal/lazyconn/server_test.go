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

// waitTimeout is how long a test waits for a condition.
const waitTimeout = time.Minute

// serve serves handler on lazy connections.
func serve(t *testing.T, s *http.Server, handler http.HandlerFunc) (address string) {
	t.Helper()
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.Handler = handler
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(lazyconn.WrapListener(raw)) }()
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

// client is a connection with a buffered reader.
type client struct {
	*testing.T
	*net.TCPConn
	responses *bufio.Reader
}

func connect(t *testing.T, address string) client {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(waitTimeout))
	return client{t, conn.(*net.TCPConn), bufio.NewReader(conn)}
}

func (c client) send(text string) {
	c.Helper()
	if _, err := io.WriteString(c.TCPConn, text); err != nil {
		c.Fatal(err)
	}
}

// want reads a response and checks its body.
func (c client) want(body string) {
	c.Helper()
	r, err := http.ReadResponse(c.responses, nil)
	if err != nil {
		c.Fatalf("no response %q: %v", body, err)
	}
	got, err := io.ReadAll(r.Body)
	if err != nil || string(got) != body {
		c.Fatalf("got %q, %v; want %q", got, err, body)
	}
}

// wantClosed waits until the server closes the connection.
func (c client) wantClosed() {
	c.Helper()
	if rest, err := io.ReadAll(c.responses); err != nil || len(rest) > 0 {
		c.Fatalf("got %q, %v; want the end", rest, err)
	}
}

// echo responds with the request's path and body.
func echo(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	fmt.Fprintf(w, "%s %s", r.URL.Path, body)
}

func TestServer_RequestTimings(t *testing.T) {
	t.Parallel()
	server := &http.Server{ReadTimeout: waitTimeout, WriteTimeout: waitTimeout}
	address := serve(t, server, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			time.Sleep(3 * lazyconn.ReadDelay) // the one-byte read has started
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
	time.Sleep(2 * lazyconn.ReadDelay)
	c.send("GET /next" + head + "\r\n") // during the previous request
	c.want("/slow ")
	c.want("/next ")
	chunked := "POST /slow" + head + "Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n2\r\nyz\r\n0\r\n\r\n"
	for _, one := range strings.Split(chunked, "") {
		c.send(one) // byte by byte
	}
	c.want("/slow xyz")
	c.send("POST /e" + head + "Expect: 100-continue\r\nContent-Length: 1\r\n\r\n")
	if line, err := c.responses.ReadString('\n'); err != nil || line != "HTTP/1.1 100 Continue\r\n" {
		t.Fatalf("got %q, %v", line, err)
	}
	_, _ = c.responses.ReadString('\n')
	c.send("!")
	c.want("/e !")
	c.send("GET /last" + head + "\r\n")
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	c.want("/last ")
	c.wantClosed()
}

// A long request detects a disconnect, also if it has a body or is the second on its connection.
func TestServer_DetectsDisconnect(t *testing.T) {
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
		case <-time.After(waitTimeout):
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

// Each timeout disconnects a slow client, although earlier requests had later deadlines.
func TestServer_Timeouts(t *testing.T) {
	t.Parallel()
	const short = 200 * time.Millisecond
	const request = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	const endless = "GET /endless HTTP/1.1\r\nHost: x\r\n\r\n"
	const cut = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nx"
	for name, test := range map[string]struct {
		server *http.Server
		sent   string
	}{
		"headers":            {&http.Server{ReadHeaderTimeout: short, IdleTimeout: waitTimeout}, "GET / HT"},
		"a body":             {&http.Server{ReadTimeout: short, IdleTimeout: waitTimeout}, cut},
		"nothing":            {&http.Server{ReadHeaderTimeout: waitTimeout, IdleTimeout: short}, ""},
		"an unread response": {&http.Server{WriteTimeout: short, IdleTimeout: waitTimeout}, endless},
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
			if _, err := io.ReadAll(c.responses); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the client was not cut off")
			}
		})
	}
}

// A connection outlives its requests' deadlines, which remain set on the underlying connection.
func TestServer_KeepsIdleConnections(t *testing.T) {
	t.Parallel()
	const short = 100 * time.Millisecond
	address := serve(t, &http.Server{ReadHeaderTimeout: short, WriteTimeout: short, IdleTimeout: waitTimeout}, echo)
	c := connect(t, address)
	for range 4 {
		c.send("GET / HTTP/1.1\r\n") // in two parts, so that the server waits for the headers
		c.send("Host: x\r\n\r\n")
		c.want("/ ")
		time.Sleep(2 * short)
	}
}
