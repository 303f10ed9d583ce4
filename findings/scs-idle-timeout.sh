#!/usr/bin/env bash
# alexedwards/scs 2.9.0: with an idle timeout, an in-flight request undoes a logout.
#
# IdleTimeout expires inactive sessions, so even read-only requests must renew them. The library does so at the end of a
# request, by saving the whole session as it was at the start. If the user has logged out meanwhile, this restores the
# session with the same token and user. The response also sets the cookie again. Without IdleTimeout, a read-only
# request saves nothing.
#
# Observed: a browser opens a slow report, logs out, and then the report arrives.
#   IdleTimeout off:        the next page finds no user
#   IdleTimeout 20 minutes: the next page greets ann, who has logged out
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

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

// visit returns the user of the first page right after a logout, and again when a slow report has arrived.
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
		response, err := browser.Get(server.URL + path)
		check(err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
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
		fmt.Printf("IdleTimeout %v: user %s after the logout, %s after the report\n", idle, loggedOut, later)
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
