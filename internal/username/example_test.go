package username_test

import (
	"fmt"

	"github.com/hydrastore/hydrastore/internal/username"
)

// User names are case-insensitive.
func ExampleFold() {
	fmt.Println(username.Fold("Ada@Example.COM"))
	// Output: ada@example.com <nil>
}
