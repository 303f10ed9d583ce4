package middleware_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/client/middleware"
	"github.com/hydrastore/hydrastore/session"
)

// A page is served while the session in the cookie is active, and rejected after the logout.
func Example() {
	address, serviceKey, stop := startExampleCluster() // an application reads both from its configuration
	defer stop()
	service, err := client.New(client.Config{Addresses: []string{address}, Key: serviceKey})
	if err != nil {
		log.Fatal(err)
	}
	defer service.Close()

	auth, err := middleware.New(service, middleware.Config{Cookie: "__Host-session"})
	if err != nil {
		log.Fatal(err)
	}
	page := auth.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s, _ := middleware.FromContext(r.Context())
		fmt.Fprintln(w, "Hello,", s.User)
	}))

	ctx := context.Background()
	issued, err := service.Login(ctx, session.Login{User: "ada", Trusted: true})
	if err != nil {
		log.Fatal(err)
	}
	visit := func() {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.AddCookie(&http.Cookie{Name: "__Host-session", Value: issued.Key.Reveal()})
		w := httptest.NewRecorder()
		page.ServeHTTP(w, r)
		fmt.Print(w.Code, " ", w.Body)
	}
	visit()
	if _, err := service.Logout(ctx, client.For(session.PresentedKey{Key: issued.Key})); err != nil {
		log.Fatal(err)
	}
	visit()
	// Output:
	// 200 Hello, ada
	// 401 Unauthorized
}

// A browser is sent to the login page only if it is logged out, and not during an outage.
func ExampleConfig_errorHandler() {
	var service *client.Client // from client.New, with the service's key

	auth, err := middleware.New(service, middleware.Config{
		Cookie: "__Host-session",
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, rejection *middleware.Rejection) {
			if rejection.Status == http.StatusUnauthorized {
				http.Redirect(w, r, "/login", http.StatusSeeOther)
				return
			}
			log.Println("check session:", rejection.Err)
			http.Error(w, "Try again later.", rejection.Status)
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	http.Handle("/reports/", auth.Handler(http.FileServer(http.Dir("public"))))
}
