package kv

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/keyspace/script"
)

func TestScriptCache_EvictsOnlyLargestApplication(t *testing.T) {
	t.Parallel()
	var cache scriptCache
	get := func(application, source string) *script.Script {
		compiled, err := cache.getOrCompile(application, source)
		if err != nil {
			t.Fatal(err)
		}
		return compiled
	}
	kept, evicted := get("shop", "return 1"), get("flood", "return 2")
	for i := range 10 {
		get("flood", fmt.Sprint(strings.Repeat(" ", 1_000_000), "return ", i))
	}
	if get("shop", "return 1") != kept {
		t.Error("the other application's script was compiled again")
	}
	if get("flood", "return 2") == evicted {
		t.Error("the full cache has evicted nothing")
	}
}
