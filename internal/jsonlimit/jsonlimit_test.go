package jsonlimit_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/jsonlimit"
)

func TestIsCheapToken(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]bool{
		`{"alg":"RS256","x5c":["` + strings.Repeat("A", 4000) + `"]}`: true,
		`{"a":[` + strings.Repeat("0,", 62) + `0]}`:                   true,
		`{"a":[` + strings.Repeat("0,", 63) + `0]}`:                   false,
	} {
		token := base64.RawURLEncoding.EncodeToString([]byte(header)) + ".e30.c2ln"
		if got := jsonlimit.IsCheapToken(token); got != want {
			t.Errorf("a header of %d bytes: got %v, want %v", len(header), got, want)
		}
	}
	for elements, want := range map[int]bool{255: true, 256: false} {
		payload := `{"a":[` + strings.Repeat("0,", elements-1) + `0]}`
		token := "e30." + base64.RawURLEncoding.EncodeToString([]byte(payload)) + ".c2ln"
		if got := jsonlimit.IsCheapToken(token); got != want {
			t.Errorf("a payload of %d elements: got %v, want %v", elements, got, want)
		}
	}
	if jsonlimit.IsCheapToken("e30=.e30.c2ln") {
		t.Error("a header that cannot be decoded counts as small")
	}
}

func TestIsCheap_LimitsNumbers(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		`{"iat":1798761600.123456,"exp":1.7987616E+009}`: true,
		`{"jti":"1e100"} `:      true,
		`[1e-99]`:               true,
		`[1e-100]`:              false,
		`{"a":[0,{"b":1E100}]}`: false,
		strings.Repeat("1", 32): true,
		strings.Repeat("1", 33): false,
		`{} 1e100`:              false,
		`[x,1e100]`:             false,
	} {
		if got := jsonlimit.IsCheap([]byte(text), 10); got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
