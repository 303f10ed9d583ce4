//go:build integration

package applications_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
)

// response is the final one, after redirects. If there was none, status is 0 and body is the error.
type response struct {
	status int
	body   string
}

// send makes a request at the next process. line is "METHOD PATH [BODY]"; the body is a JSON object or a form.
func (b *browser) send(line string) response { return b.prepare(line)() }

// prepare is send in two steps. Any goroutine may call the result.
func (b *browser) prepare(line string) func() response {
	method, rest, _ := strings.Cut(line, " ")
	path, body, _ := strings.Cut(rest, " ")
	request, err := http.NewRequestWithContext(b.t.Context(), method, b.next(path), strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	if b.site.header != nil {
		request.Header = b.site.header.Clone()
	}
	if strings.HasPrefix(body, "{") {
		request.Header.Set("Content-Type", "application/json")
	} else if body != "" {
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	return func() response {
		got, err := b.http.Do(request)
		if err != nil {
			return response{body: err.Error()}
		}
		defer got.Body.Close()
		text, err := io.ReadAll(got.Body)
		if err != nil {
			return response{body: err.Error()}
		}
		return response{got.StatusCode, string(text)}
	}
}

// want fails the test unless the response has status 200 and exactly this body.
func (b *browser) want(line, body string) {
	b.t.Helper()
	if err := b.compare(line, body); err != nil {
		b.t.Fatal(err)
	}
}

func (b *browser) compare(line, body string) error {
	if got := b.send(line); got != (response{http.StatusOK, body}) {
		return fmt.Errorf("%s: got %d %.2000q, want 200 %.100q", line, got.status, got.body, body)
	}
	return nil
}

// wantContains fails the test unless the response has status 200 and contains part. It returns the body.
func (b *browser) wantContains(line, part string) string {
	b.t.Helper()
	got := b.send(line)
	if got.status != http.StatusOK || !strings.Contains(got.body, part) {
		b.t.Fatalf("%s: got %d, want 200 with %q\n%s", line, got.status, part, got.body)
	}
	return got.body
}

// wantStatuses sends the request once for each status, in sequence.
func (b *browser) wantStatuses(line string, statuses ...int) {
	b.t.Helper()
	for i, want := range statuses {
		if got := b.send(line); got.status != want {
			b.t.Fatalf("%s, request %d: got %d, want %d\n%.2000s", line, i+1, got.status, want, got.body)
		}
	}
}

// wantConcurrent sends the request once for each status, all at once. statuses must be sorted.
func (b *browser) wantConcurrent(line string, statuses ...int) {
	b.t.Helper()
	got := make([]int, len(statuses))
	var requests sync.WaitGroup
	for i := range got {
		send := b.prepare(line)
		requests.Go(func() { got[i] = send().status })
	}
	requests.Wait()
	slices.Sort(got)
	if !slices.Equal(got, statuses) {
		b.t.Fatalf("%s, concurrently: got %v, want %v", line, got, statuses)
	}
}

// wantUser fails the test unless every process shows this user; "" = not logged in.
func (b *browser) wantUser(user string) {
	b.t.Helper()
	for range b.site.addresses {
		if got := b.view().User; got != user {
			b.t.Fatalf("got user %q, want %q", got, user)
		}
	}
}
