package api

import (
	"io"
	"net/http"
	"net/netip"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
)

// net/http allows 500 fields in a request's header, and as many announced trailers. Its maps take about 100 bytes for a
// line of five, for as long as the client leaves the request unfinished.
const (
	// maxHeaderFields limits the fields of a request. Apache httpd, Envoy and HAProxy allow about 100 by default, and
	// proxies add some.
	maxHeaderFields = 200
	// idleBytes limits the mean size of unfinished headers. It leaves room for a TLS handshake on every connection.
	idleBytes = 3 << 10
)

// limitHeaderFields rejects a request with too many header fields, as net/http rejects one with too many bytes: with
// status 431, and without waiting for its body. Unlike with http.Server.MaxHeaderValueCount, a proxy's request may
// first wait for its client's turn.
func (s *Server) limitHeaderFields(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fields := len(r.Trailer) // net/http makes a map of the names that the field Trailer announces
		for _, values := range r.Header {
			fields += len(values)
		}
		if fields <= maxHeaderFields {
			httpx.AwaitClientTurn(r, func() netip.Addr { return s.addresses.ClientAddr(r) })
			next.ServeHTTP(w, withoutTrailer(r))
			return
		}
		client := s.addresses.ClientAddr(r)
		r.Header, r.Trailer = http.Header{}, nil // the connection keeps the request until it has closed
		httpx.AwaitClientTurn(r, func() netip.Addr { return client })
		_ = http.NewResponseController(w).SetReadDeadline(time.Now())
		w.Header().Set("Connection", "close")
		http.Error(w, "431 Request Header Fields Too Large", http.StatusRequestHeaderFieldsTooLarge)
	})
}

// withoutTrailer returns a request that keeps no trailer. No route uses one, and net/http parses up to 500 of its
// fields into r at the end of a chunked body, whether announced or not.
func withoutTrailer(r *http.Request) *http.Request {
	if r.ContentLength >= 0 {
		return r
	}
	r.Trailer = nil
	clone := *r // net/http inspects the type of the original's body
	clone.Body = trailerDiscarder{r.Body, r}
	return &clone
}

// trailerDiscarder is the body of a request, whose trailer it discards.
type trailerDiscarder struct {
	io.ReadCloser
	request *http.Request
}

func (d trailerDiscarder) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	d.request.Trailer = nil
	return n, err
}
