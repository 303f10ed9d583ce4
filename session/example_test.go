package session_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log"

	"github.com/hydrastore/hydrastore/session"
)

// A Key is redacted when it is printed. Reveal returns its text, and ParseKey reads that text.
func ExampleKey() {
	key, err := session.NewKey(rand.Reader)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(key)

	parsed, err := session.ParseKey(key.Reveal())
	fmt.Println(parsed.Hash().Equal(key.Hash()), err)
	// Output:
	// hs_[redacted]
	// true <nil>
}

// A malformed key gives the same error as an unknown one.
func ExampleParseKey() {
	_, err := session.ParseKey("hs_malformed")
	fmt.Println(session.CodeOf(err))
	// Output: unauthenticated
}

// The code and the field of an Error survive wrapping.
func ExampleError() {
	err := fmt.Errorf("log in: %w", session.Invalid("label", "a label is one line of text"))

	fmt.Println(session.CodeOf(err))
	fmt.Println(errors.Is(err, &session.Error{Code: session.CodeInvalid}))
	if e, ok := errors.AsType[*session.Error](err); ok {
		fmt.Println(e.Field)
	}
	// Output:
	// invalid_request
	// true
	// label
}
