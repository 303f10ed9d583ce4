package api

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/session"
)

const maxRequestIDBytes = 128

// requestIDGenerator generates IDs that are unique across nodes and restarts: eight random bytes per server, plus a
// counter.
type requestIDGenerator struct {
	prefix string
	count  atomic.Uint64
}

func newRequestIDGenerator() (*requestIDGenerator, error) {
	var random [8]byte
	if _, err := rand.Read(random[:]); err != nil {
		return nil, fmt.Errorf("generate request ID prefix: %w", err)
	}
	return &requestIDGenerator{prefix: hex.EncodeToString(random[:]) + "-"}, nil
}

// reuseOrGenerate returns the request's X-Request-Id if it is safe to log, and generates an ID otherwise.
func (ids *requestIDGenerator) reuseOrGenerate(r *http.Request) string {
	if given := r.Header[httpx.HeaderRequestID]; len(given) == 1 && isSafeRequestID(given[0]) {
		return given[0]
	}
	var buf [32]byte
	return string(strconv.AppendUint(append(buf[:0], ids.prefix...), ids.count.Add(1), 36))
}

// isSafeRequestID also rejects anything that looks like a session key, because IDs are logged.
func isSafeRequestID(id string) bool {
	if id == "" || len(id) > maxRequestIDBytes || strings.Trim(id, httpx.TokenAlphabet+".") != "" {
		return false
	}
	return !strings.Contains(id, session.KeyPrefix) && !httpx.IsSessionKey(id)
}
