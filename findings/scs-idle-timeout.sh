#!/usr/bin/env bash
# alexedwards/scs 2.9.0: with an idle timeout, a page that was still loading undoes the log-out.
#
# IdleTimeout ends a session after some time without a request. So each request must renew the session, also one that
# only reads it. The library renews it by saving all of it again at the end of the request, as it was at the beginning.
# If the visitor has logged out meanwhile, that brings the session back: the same token, with the user in it.
# The answer sets the cookie again too. Without IdleTimeout, a request that only reads saves nothing.
#
# Seen: a browser opens a slow report, logs out, and then the report arrives.
#   IdleTimeout off:        the next page knows no user
#   IdleTimeout 20 minutes: the next page greets ann, who has logged out
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"

cat > main.go <<'GO'
package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"time"

	"github.com/alexedwards/scs/v2"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// visit returns the user of the first page right after a log-out, and again when a slow report has arrived.
func visit(idle time.Duration) (loggedOut, later string) {
	manager := scs.New()
	manager.IdleTimeout = idle
	opened, written := make(chan bool), make(chan bool)
	pages := http.NewServeMux()
	pages.HandleFunc("/login", func(_ http.ResponseWriter, r *http.Request) { manager.Put(r.Context(), "user", "ann") })
	pages.HandleFunc("/logout", func(_ http.ResponseWriter, r *http.Request) { check(manager.Destroy(r.Context())) })
	pages.HandleFunc("/report", func(w http.ResponseWriter, r *http.Request) {
		opened <- true
		<-written
		fmt.Fprint(w, "report for ", manager.GetString(r.Context(), "user"))
	})
	pages.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%q", manager.GetString(r.Context(), "user"))
	})
	server := httptest.NewServer(manager.LoadAndSave(pages))
	defer server.Close()
	cookies, err := cookiejar.New(nil)
	check(err)
	browser := &http.Client{Jar: cookies}
	get := func(path string) string {
		answer, err := browser.Get(server.URL + path)
		check(err)
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		check(err)
		return string(body)
	}

	get("/login")
	report := make(chan string)
	go func() { report <- get("/report") }()
	<-opened
	get("/logout")
	loggedOut = get("/")
	written <- true
	<-report
	return loggedOut, get("/")
}

func main() {
	same := true
	for _, idle := range []time.Duration{0, 20 * time.Minute} {
		loggedOut, later := visit(idle)
		fmt.Printf("IdleTimeout %v: user %s after the log-out, %s after the report\n", idle, loggedOut, later)
		same = same && loggedOut == `""` && (later == `"ann"`) == (idle > 0)
	}
	if !same {
		fmt.Println("CHANGED: this is not what was seen")
		os.Exit(1)
	}
}
GO
go mod init example.com/finding 2> /dev/null
go get github.com/alexedwards/scs/v2@v2.9.0 2> /dev/null
go run .
