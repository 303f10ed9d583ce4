package e2e_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Timeouts of one request. Nodes respond within their request timeout (10 s; 20 s with the race detector).
const (
	dialTimeout     = 30 * time.Second
	responseTimeout = 60 * time.Second
)

// httpConn is a lazily opened, persistent HTTP/1.1 connection. It never retries, so the caller sees every failure. It
// is not safe for concurrent use.
type httpConn struct {
	address string
	conn    net.Conn
	reader  *bufio.Reader
}

// request is an HTTP request of a test.
type request struct {
	method, path string
	key          string            // Authorization
	subject      string            // Hydrastore-Session
	headers      map[string]string // additional headers
	body         any               // sent as JSON, url.Values as a form; nil = none
}

// httpResponse is the response to a request.
type httpResponse struct {
	status int
	header http.Header
	text   []byte
	body   body
}

// body is the union of the response fields that tests use.
type body struct {
	URL        string
	Key        string
	ID         string
	Number     uint64
	User       string
	Policy     string
	ClientIP   string    `json:"client_ip"`
	CreatedAt  time.Time `json:"created_at"`
	ExpiresAt  time.Time `json:"expires_at"`
	Idle       float64   `json:"idle_timeout_s"`
	Permanent  bool
	Prompt     bool
	Version    uint64 `json:"attributes_version"`
	Attributes attributes
	Items      []body
	NextCursor string `json:"next_cursor"`
	OfNode     string `json:"sessions_node"`
	Revoked    int
	Code       string
	Detail     string
	ClusterID  string `json:"cluster_id"`
	NodeID     string `json:"node_id"`
	LeaderID   string `json:"leader_id"`
	Members    []member

	FailuresTolerated int `json:"failures_tolerated"`
}

// member is a node as the cluster lists it.
type member struct {
	ID          string
	Name        string
	Role        string
	Healthy     bool
	PeerAddress string `json:"peer_address"`
}

func newHTTPConn(address string) *httpConn { return &httpConn{address: address} }

func (l *httpConn) close() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}

// do sends the request and reads the response. After an error, the next request reconnects.
func (l *httpConn) do(r request) (httpResponse, error) {
	a, err := l.exchange(r)
	if err != nil {
		l.close()
		return httpResponse{}, fmt.Errorf("%s %s at %s: %w", r.method, r.path, l.address, err)
	}
	if a.header.Get("Connection") == "close" {
		l.close()
	}
	return a, nil
}

func (l *httpConn) exchange(r request) (httpResponse, error) {
	q, err := r.http(l.address)
	if err != nil {
		return httpResponse{}, err
	}
	if l.conn == nil {
		if l.conn, err = net.DialTimeout("tcp", l.address, dialTimeout); err != nil {
			return httpResponse{}, err
		}
		l.reader = bufio.NewReader(l.conn)
	}
	if err := l.conn.SetDeadline(time.Now().Add(responseTimeout)); err != nil {
		return httpResponse{}, err
	}
	if err := q.Write(l.conn); err != nil {
		return httpResponse{}, err
	}
	response, err := http.ReadResponse(l.reader, q)
	if err != nil {
		return httpResponse{}, err
	}
	defer response.Body.Close()
	a := httpResponse{status: response.StatusCode, header: response.Header}
	if response.Close {
		a.header.Set("Connection", "close")
	}
	if a.text, err = io.ReadAll(response.Body); err != nil {
		return httpResponse{}, err
	}
	if strings.Contains(a.header.Get("Content-Type"), "json") {
		err = json.Unmarshal(a.text, &a.body)
	}
	return a, err
}

// http converts r to an http.Request, which is used only for serialization.
func (r request) http(address string) (*http.Request, error) {
	var text io.Reader
	kind := "application/json"
	if form, ok := r.body.(url.Values); ok {
		text, kind = strings.NewReader(form.Encode()), "application/x-www-form-urlencoded"
	} else if r.body != nil {
		encoded, err := json.Marshal(r.body)
		if err != nil {
			return nil, err
		}
		text = bytes.NewReader(encoded)
	}
	q, err := http.NewRequest(r.method, "http://"+address+r.path, text)
	if err != nil {
		return nil, err
	}
	for name, value := range r.headers {
		q.Header.Set(name, value)
	}
	if host := r.headers["Host"]; host != "" {
		q.Host = host
	}
	if r.body != nil && q.Header.Get("Content-Type") == "" {
		q.Header.Set("Content-Type", kind)
	}
	if r.key != "" {
		q.Header.Set("Authorization", "Bearer "+r.key)
	}
	if r.subject != "" {
		q.Header.Set("Hydrastore-Session", r.subject)
	}
	return q, nil
}

// expect sends the request and returns an error with the response body if the status is not want.
func (l *httpConn) expect(want int, r request) (httpResponse, error) {
	a, err := l.do(r)
	if err == nil && a.status != want {
		err = fmt.Errorf("%s %s at %s: status %d, want %d: %s", r.method, r.path, l.address, a.status, want, a.text)
	}
	return a, err
}

// attributes are a session's attributes. A policy has a string field of the same name, which is ignored.
type attributes map[string]any

func (a *attributes) UnmarshalJSON(text []byte) error {
	if len(text) > 0 && text[0] == '"' {
		return nil
	}
	return json.Unmarshal(text, (*map[string]any)(a))
}
