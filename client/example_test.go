package client_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/netip"
	"os"
	"time"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

// A service passes its own key and the addresses of all nodes.
func ExampleNew() {
	key, err := session.ParseKey(os.Getenv("SERVICE_KEY"))
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.New(client.Config{
		Addresses: []string{"https://node1:8700", "https://node2:8700", "https://node3:8700"},
		Key:       key,
		Timeout:   10 * time.Second,
	})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
}

// Login returns a session key. Check and Logout act on the session of the key that they present.
func ExampleClient_Login() {
	ctx := context.Background()
	c, err := client.New(client.Config{Addresses: []string{"localhost:8700"}})
	if err != nil {
		log.Fatal(err)
	}

	issued, err := c.Login(ctx, session.Login{User: "demo", Password: "demo-password"})
	if err != nil {
		log.Fatal(err)
	}
	checked, err := c.Check(ctx, client.As(issued.Key))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(checked.User, "is logged in until", checked.ExpiresAt)

	if _, err := c.Logout(ctx, client.As(issued.Key)); err != nil {
		log.Fatal(err)
	}
}

// A service checks the key in a user's cookie. Only session.CodeUnauthenticated means that the user is logged out.
func ExampleFor() {
	var service *client.Client // from New, with the service's key

	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		cookie, err := r.Cookie("__Host-session")
		if err != nil {
			http.Error(w, "not logged in", http.StatusUnauthorized)
			return
		}
		key, err := session.ParseKey(cookie.Value)
		if err != nil {
			http.Error(w, "not logged in", http.StatusUnauthorized)
			return
		}
		remote, _ := netip.ParseAddrPort(r.RemoteAddr) // an invalid address is not sent
		user := session.PresentedKey{Key: key, Address: remote.Addr(), UserAgent: r.UserAgent()}

		checked, err := service.Check(r.Context(), client.For(user))
		switch {
		case err == nil:
			fmt.Fprintln(w, "Hello,", checked.User)
		case session.CodeOf(err) == session.CodeUnauthenticated:
			http.Error(w, "not logged in", http.StatusUnauthorized)
		default:
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
}

// A Cache serves repeated checks from memory while Run receives the cluster's events.
func ExampleCache() {
	var service *client.Client    // from New, with the service's key
	var user session.PresentedKey // from the user's request
	ctx := context.Background()

	cache := service.NewCache()
	go func() {
		log.Println("checks are no longer cached:", cache.Run(ctx))
	}()

	checked, err := cache.Check(ctx, user)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(checked.User)
}

// The stream resumes on another node after a failure, so the loop needs no reconnection logic.
func ExampleClient_Subscribe() {
	var service *client.Client // from New, with the service's key

	events := service.Subscribe(session.SubscribeOptions{})
	defer events.Close()
	for {
		batch, err := events.Next(context.Background())
		if err != nil {
			log.Println(err)
			return
		}
		for _, e := range batch.Events {
			if e.Kind == session.EventSessionEnded {
				fmt.Printf("session %s of %s ended: %s\n", e.Session, e.User, e.Cause)
			}
		}
	}
}
