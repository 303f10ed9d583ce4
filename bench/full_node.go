package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"
)

// waitingRequestsAtFullNode sends requests with large headers to one node, which waits for their index until they time
// out. The node has no memory to spare.
func waitingRequestsAtFullNode(ctx context.Context, p *target) (callerFactory, error) {
	key, err := p.stores[0].Create(ctx, "gone", "")
	if err != nil {
		return nil, err
	}
	history, err := logHistory(ctx, p.apis[0], key.Reveal())
	if err != nil {
		return nil, err
	}
	if err := p.stores[0].Logout(ctx, key); err != nil {
		return nil, err
	}
	request := fmt.Appendf(nil, "GET /v1/session?min_index=%s:%d HTTP/1.1\r\nHost: site\r\nAuthorization: Bearer %s\r\n",
		history, math.MaxInt32, key.Reveal())
	for i := range 190 {
		request = fmt.Appendf(request, "F%d: %s\r\n", i, strings.Repeat("v", 70))
	}
	request = append(request, "\r\n"...)
	pace := time.Tick(time.Millisecond) // in a burst, the node would evict the connections for their unfinished headers
	return func(nth int) *caller {
		c := httpCaller(p, nth*len(p.apis), func(string, int) []byte {
			<-pace
			return request
		})
		c.read = timedOutRead
		return c
	}, fillQuota(ctx, p)
}

// timedOutRead is httpResponse for a read that cannot succeed. Its status 504 is not the unknown outcome of a write.
func timedOutRead(r *bufio.Reader) (outcome, error) {
	_, err := httpResponse(r)
	return rejected, err
}

// logHistory returns the part of the header Hydrastore-Index that precedes the index.
func logHistory(ctx context.Context, host, key string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host+"/v1/session", nil)
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+key)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	history, _, found := strings.Cut(response.Header.Get("Hydrastore-Index"), ":")
	if !found {
		return "", fmt.Errorf("a check with status %s has no index", response.Status)
	}
	return history, nil
}

// fillQuota gives the application a quota of 600 MiB, and fills it with sessions that do not compress.
func fillQuota(ctx context.Context, p *target) error {
	const quotaBytes, sessionBytes = 600 << 20, 16_000
	if err := p.setQuota(ctx, quotaBytes); err != nil {
		return err
	}
	value := make([]byte, sessionBytes)
	_, _ = rand.Read(value) // never fails
	original := visit{user: 2 * bystanderSessions}.expressKey()
	err := fillKeys(ctx, p, quotaBytes/sessionBytes, func(n int) []any {
		if n == 0 {
			return []any{"SET", original, value}
		}
		return []any{"COPY", original, fmt.Sprint(original, n)}
	})
	if err != nil && strings.Contains(err.Error(), ": OOM ") {
		return nil
	}
	return err
}
