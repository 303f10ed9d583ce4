//go:build !integration

package testutil

// Integration reports whether the tests were built with -tags integration.
const Integration = false
