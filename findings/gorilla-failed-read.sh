#!/usr/bin/env bash
# gorilla/sessions 1.4.0 with boj/redistore 1.4.1: one failed read erases the user's session.
#
# store.Get returns a session and an error. The README of gorilla/sessions ignores the error, explaining that it comes
# from decoding an old cookie and that a session is always returned. With a Redis store, the error can also mean that
# Redis did not respond. The session is then empty but has the user's real ID, so saving one change overwrites all other
# values.
#
# The server is alicebob/miniredis 2.35.0, which keeps its data over a restart.
#
# Observed: ann changes the language while Redis restarts. Redis loses nothing, and saving reports no error.
#   before: map[user:ann]
#   after:  map[language:fr], so ann is logged out
# A page that stops at any error of store.Get keeps the session.
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > main.go <<'GO'
package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/alicebob/miniredis/v2"
	"github.com/boj/redistore"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	server, err := miniredis.Run()
	check(err)
	defer server.Close()
	store, err := redistore.NewRediStore(10, "tcp", server.Addr(), "", "", []byte("example"))
	check(err)

	var cookie string
	// page reads the user's session, waits for work, and saves the session if the page has changed it.
	page := func(key, value string, work func()) string {
		request, response := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		request.Header.Set("Cookie", cookie)
		session, _ := store.Get(request, "session") // as in the README
		work()
		if key != "" {
			session.Values[key] = value
			check(session.Save(request, response))
			cookie = response.Result().Cookies()[0].String()
		}
		return fmt.Sprint(session.Values)
	}
	nothing := func() {}

	page("user", "ann", nothing)
	before := page("", "", nothing)
	server.Close()
	check(server.Restart())
	restarted := page("", "", nothing)
	fmt.Println("before:                        ", before)
	fmt.Println("after a restart of Redis:      ", restarted)

	server.Close()
	page("language", "fr", func() { check(server.Restart()) })
	after := page("", "", nothing)
	fmt.Println("after a page during a restart: ", after)
	if before != "map[user:ann]" || restarted != before || after != "map[language:fr]" {
		fmt.Println("CHANGED: this is not what was seen")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2> /dev/null
go get github.com/gorilla/sessions@v1.4.0 github.com/boj/redistore@v1.4.1 \
    github.com/alicebob/miniredis/v2@v2.35.0 2> /dev/null
go mod tidy 2> /dev/null
go run .
