// This example logs in to the cluster of "hydrastore dev", checks the session and logs out.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	// The client fails over to the next address if a node is unavailable.
	c, err := client.New(client.Config{Addresses: []string{"localhost:8700", "localhost:8710", "localhost:8720"}})
	if err != nil {
		return err
	}
	defer c.Close()

	issued, err := c.Login(ctx, session.Login{User: "demo", Password: "demo-password"})
	if err != nil {
		return fmt.Errorf("log in: %w", err)
	}
	fmt.Println("logged in with the key", issued.Key) // redacted; Key.Reveal returns the text for a cookie

	user := c.With(issued.Key)
	if err := check(ctx, user); err != nil {
		return err
	}
	if _, err := user.Logout(ctx); err != nil {
		return fmt.Errorf("log out: %w", err)
	}
	fmt.Println("logged out")
	return check(ctx, user)
}

// check prints the state of the client's session.
func check(ctx context.Context, c *client.Client) error {
	checked, err := c.Check(ctx)
	switch {
	case err == nil:
		fmt.Printf("check: user %s, roles %v\n", checked.User, checked.Roles)
	case session.CodeOf(err) == session.CodeUnauthenticated:
		fmt.Println("check: not logged in")
	default: // any other error, such as a lost quorum, does not mean that the user is logged out
		return fmt.Errorf("check session: %w", err)
	}
	return nil
}
