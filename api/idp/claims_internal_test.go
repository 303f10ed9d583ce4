package idp

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func parseClaims(t *testing.T, text string) (claims claimSet) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &claims); err != nil {
		t.Fatal(err)
	}
	return claims
}

func TestClaimSet_IgnoresValuesOfOtherTypes(t *testing.T) {
	t.Parallel()
	claims := parseClaims(t, `{"a": {"b": [ "x", null, 1, ["z"], "y" ]}, "one": "x", "none": null, "on": "true"}`)
	for name, want := range map[string][]string{"a.b": {"x", "y"}, "one": {"x"}, "a": nil, "none": nil, "one.b": nil} {
		if got := claims.texts(name); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	if claims.flag("none") != nil || !*claims.flag("on") || *claims.flag("a") {
		t.Error("want no flag for null, true for its text, and false for an object")
	}
}

func TestClaimSet_DecodesNoNestedValue(t *testing.T) { // not parallel: it counts allocations
	text := `{"name": [` + strings.Repeat(`{"a": 1}, `, 1000) + `0]}`
	if got := testing.AllocsPerRun(10, func() { parseClaims(t, text).text("name") }); got > 100 {
		t.Errorf("got %v allocations for 1,000 nested objects", got)
	}
}
