package jwtlimit_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/jwtlimit"
)

func TestHasFewValues(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]bool{
		`{"alg":"RS256","x5c":["` + strings.Repeat("A", 4000) + `"]}`: true,
		`{"a":[` + strings.Repeat("0,", 62) + `0]}`:                   true,
		`{"a":[` + strings.Repeat("0,", 63) + `0]}`:                   false,
	} {
		token := base64.RawURLEncoding.EncodeToString([]byte(header)) + ".e30.c2ln"
		if got := jwtlimit.HasFewValues(token); got != want {
			t.Errorf("a header of %d bytes: got %v, want %v", len(header), got, want)
		}
	}
	for elements, want := range map[int]bool{255: true, 256: false} {
		payload := `{"a":[` + strings.Repeat("0,", elements-1) + `0]}`
		token := "e30." + base64.RawURLEncoding.EncodeToString([]byte(payload)) + ".c2ln"
		if got := jwtlimit.HasFewValues(token); got != want {
			t.Errorf("a payload of %d elements: got %v, want %v", elements, got, want)
		}
	}
	if jwtlimit.HasFewValues("e30=.e30.c2ln") {
		t.Error("a header that cannot be decoded counts as small")
	}
}
