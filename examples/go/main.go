// This web application logs users in at the cluster of "hydrastore dev", and checks their sessions with middleware.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/netip"
	"os"
	"time"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/client/middleware"
	"github.com/hydrastore/hydrastore/session"
)

const cookieName = "__Host-example"

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	key, err := session.ParseKey(os.Getenv("SERVICE_KEY"))
	if err != nil {
		return fmt.Errorf("read SERVICE_KEY: %w", err)
	}
	// The client fails over to the next address if a node is unavailable.
	service, err := client.New(client.Config{
		Addresses: []string{"localhost:8700", "localhost:8710", "localhost:8720"},
		Key:       key,
	})
	if err != nil {
		return err
	}
	defer service.Close()
	auth, err := middleware.New(service, middleware.Config{Cookie: cookieName})
	if err != nil {
		return err
	}

	app := application{service}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /login", app.logIn)
	mux.Handle("GET /{$}", auth.Handler(http.HandlerFunc(app.greet)))
	mux.Handle("POST /logout", auth.Handler(http.HandlerFunc(app.logOut)))

	server := &http.Server{
		Addr:              "localhost:3000",
		Handler:           http.NewCrossOriginProtection().Handler(mux), // browsers also send the cookie with forged forms
		ReadHeaderTimeout: 5 * time.Second,
	}
	return server.ListenAndServe()
}

type application struct{ service *client.Client }

func (a application) logIn(w http.ResponseWriter, r *http.Request) {
	remote, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid address is not sent
	issued, err := a.service.Login(r.Context(), session.Login{
		User:          r.PostFormValue("user"),
		Password:      r.PostFormValue("password"),
		ClientAddress: remote.Addr(),
	})
	switch session.CodeOf(err) {
	case "":
		http.SetCookie(w, sessionCookie(issued.Key.Reveal()))
		fmt.Fprintln(w, "logged in")
	case session.CodeUnauthenticated, session.CodeInvalid:
		http.Error(w, "wrong user name or password", http.StatusUnauthorized)
	default:
		fail(w, err)
	}
}

func (application) greet(w http.ResponseWriter, r *http.Request) {
	s, _ := middleware.FromContext(r.Context())
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprintf(w, "user: %s, roles: %v\n", s.User, s.Roles)
}

func (a application) logOut(w http.ResponseWriter, r *http.Request) {
	s, _ := middleware.FromContext(r.Context())
	ctx := context.WithoutCancel(r.Context()) // the user may not wait for the response
	if _, err := a.service.Logout(ctx, client.For(s.Presented)); err != nil {
		fail(w, err)
		return
	}
	expired := sessionCookie("")
	expired.MaxAge = -1
	http.SetCookie(w, expired)
	fmt.Fprintln(w, "logged out")
}

func sessionCookie(value string) *http.Cookie {
	return &http.Cookie{
		Name: cookieName, Value: value, Path: "/", Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode,
	}
}

func fail(w http.ResponseWriter, err error) {
	log.Println(err)
	http.Error(w, "try again later", http.StatusServiceUnavailable)
}
