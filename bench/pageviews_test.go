package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/profile"
)

// Uses the pinned Redis.
func TestPageViews_Redis(t *testing.T) {
	t.Parallel()
	var out, messages bytes.Buffer
	line := "-page-views -peers redis -frameworks spring -sessions 50 -rate 400 -duration 50ms -think-time 0 -tls -rtt 1ms"
	o, err := parse(strings.Fields(line+" -o json"), &messages)
	if err != nil {
		t.Fatal(err)
	}
	if err := o.run(t.Context(), &out, &messages); err != nil {
		t.Fatalf("%v\n%s", err, messages.String())
	}
	var got report
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Fatalf("%v in %s", err, out.String())
	}
	if len(got.Views) != 2 || got.Views[0].Page != "unchanged" || got.Views[1].Page != "changed" {
		t.Fatalf("got %s, want a row for each page", out.String())
	}
	for _, r := range got.Views {
		if r.Errors != 0 || r.CPU <= 0 || r.P50 <= 0 || r.P99 < r.P50 || r.Ratios.P50 != 1 {
			t.Errorf("got %+v\n%s", r, messages.String())
		}
	}
}

func TestFrameworks_MatchProfiles(t *testing.T) {
	t.Parallel()
	detector, err := profile.New(profile.Options{})
	if err != nil {
		t.Fatal(err)
	}
	v := visit{user: 42, cart: 200, at: time.Now()}
	for _, f := range frameworks() {
		if f.native || f.repeats {
			continue
		}
		var args []string
		for _, arg := range f.login(v)[0].args {
			args = append(args, fmt.Sprint(arg))
		}
		content, _ := profile.ContentFromCommand(strings.ToLower(args[0]), args[1:])
		want := strings.TrimSuffix(f.name, "-tokens")
		if got := detector.DetectProfile(args[1], content); got == nil || got.Name != want {
			t.Errorf("%s: detected %+v", f.name, got)
		}
		pinned, err := profile.New(profile.Options{Framework: want})
		if err != nil {
			t.Fatal(err)
		}
		if got := pinned.ExtractOwner(content); got.ID != v.userID() {
			t.Errorf("%s: got owner %+v, want %s", f.name, got, v.userID())
		}
	}
}

// Uses the installed Redis.
func TestRedisConn_ValidatesReplies(t *testing.T) {
	t.Parallel()
	p, err := (&testbed{dir: t.TempDir()}).start(t.Context(), "redis-single")
	if err != nil {
		t.Fatal(err)
	}
	defer p.stop()
	conn, err := p.dialRedis(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	observer := redis.NewClient(&redis.Options{Addr: conn.Options().Addr})
	defer observer.Close()
	accepted := func() string {
		return observer.InfoMap(t.Context(), "stats").Item("Stats", "total_connections_received")
	}
	before := accepted()
	if before == "" {
		t.Fatal("INFO has no connection count")
	}
	for i, f := range frameworks() {
		stored, missing := visit{user: 2 * i, at: time.Now()}, visit{user: 2*i + 1, at: time.Now()}
		if err := conn.send(t.Context(), f.login(stored), 0); err != nil {
			t.Fatal(err)
		}
		for _, page := range f.pages {
			if err := conn.view(t.Context(), view{commands: page.commands(stored)}); err != nil {
				t.Errorf("%s, %s: %v", f.name, page.name, err)
			}
			if !page.saturates && conn.view(t.Context(), view{commands: page.commands(missing)}) == nil {
				t.Errorf("%s, %s: a view of a missing session succeeded", f.name, page.name)
			}
		}
	}
	if after := accepted(); after != before {
		t.Errorf("the views opened connections: %s, then %s", before, after)
	}
}

// Uses the installed Redis.
func TestOneTimeConn_ConnectsForEachView(t *testing.T) {
	t.Parallel()
	p, err := (&testbed{dir: t.TempDir()}).start(t.Context(), "redis-single")
	if err != nil {
		t.Fatal(err)
	}
	defer p.stop()
	f, stored := otherTraffic(), visit{user: 1}
	if err := (&site{framework: f, target: p}).logIn(t.Context(), 0, []int{stored.user}, 1); err != nil {
		t.Fatal(err)
	}
	conn, err := p.newOneTimeConn(0)
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range []visit{stored, {user: 2}, stored} {
		if err := conn.view(t.Context(), view{commands: f.pages[1].commands(v)}); (err == nil) != (v == stored) {
			t.Errorf("user %d: got %v", v.user, err)
		}
	}
}

func TestHTTPConn_ValidatesResponses(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/denied" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, `{"user":"ann"}`)
	}))
	defer server.Close()
	conn := httpConn{client: server.Client(), base: server.URL}
	for request, want := range map[[2]string]bool{{"/", "ann"}: true, {"/", "bob"}: false, {"/denied", "ann"}: false} {
		if err := conn.view(t.Context(), view{path: request[0], user: request[1]}); (err == nil) != want {
			t.Errorf("%v: got %v, want success %t", request, err, want)
		}
	}
}

// userConn fails the views without a user.
type userConn struct{ io.Closer }

func (userConn) view(_ context.Context, v view) error {
	if v.user == "" {
		return errors.New("no session")
	}
	return nil
}

func TestPlay_MeasuresSuccessesFromDueTime(t *testing.T) {
	t.Parallel()
	views := []view{{user: "ann", due: -time.Hour}, {}, {}}
	took, failures, err := play(t.Context(), []viewConn{userConn{}}, views)
	if err != nil || len(failures) != 2 || len(took) != 1 || took[0] < time.Hour {
		t.Errorf("got %v, %v, %v; want one view that is an hour late, and two failures", took, failures, err)
	}
}

func TestSite_VisitsOncePerThinkTime(t *testing.T) {
	t.Parallel()
	s := &site{viewOptions: viewOptions{sessions: 5, thinkTime: time.Hour}}
	first, _ := s.takeIdle(t.Context(), 2)
	s.lastUse = time.Now()
	second, _ := s.takeIdle(t.Context(), 2)
	if users := slices.Sorted(slices.Values(slices.Concat(first, second))); len(slices.Compact(users)) != 4 {
		t.Errorf("got %v and %v, want four distinct users", first, second)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if users, err := s.takeIdle(ctx, 2); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, %v; want a wait for the think time", users, err)
	}
}
