package payload_test

import (
	"bytes"
	"compress/zlib"
	"runtime"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/profile/payload"
)

// Values that claim or hold too much are given up early, whatever stands behind it. This test does not run beside
// others, because it counts what the process allocates.
func TestLimits(t *testing.T) {
	user := func(json string) string { return `{"a":` + json + `,"passport":{"user":42}}` }
	var packed bytes.Buffer
	w := zlib.NewWriter(&packed)
	if _, err := w.Write([]byte(user(`"` + strings.Repeat("a", 10<<20) + `"`))); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	state := "U\x0d_auth_user_idK*" // within a pickle, a map that is copied a thousand times
	for i := range 5000 {
		state += "M" + string([]byte{byte(i), byte(i >> 8)}) + "N"
	}
	const javaLongs = "\xac\xed\x00\x05ur\x00\x02[J\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00xp"
	for name, test := range map[string]struct {
		value string
		found bool
	}{
		"many parts":          {user("[" + strings.Repeat("1,", 15_000) + "1]"), true},
		"too many parts":      {user("[" + strings.Repeat("1,", 500_000) + "1]"), false},
		"a long text":         {user(`"` + strings.Repeat("a", 1<<20) + `"`), true},
		"deep":                {user(strings.Repeat("[", 50) + strings.Repeat("]", 50)), true},
		"too deep":            {user(strings.Repeat("[", 100) + strings.Repeat("]", 100)), false},
		"compressed too well": {packed.String(), false},
		"PHP count":           {`a:4000000000:{`, false},
		"PHP length":          {`s:9223372036854775807:"a";`, false},
		"igbinary count":      {"\x00\x00\x00\x02\x16\xff\xff\xff\xff", false},
		"msgpack count":       {"\xdf\xff\xff\xff\xff", false},
		"Marshal count":       {"\x04\x08[\x04\xff\xff\xff\x7f", false},
		"Java count":          {javaLongs + "\x7f\xff\xff\xff", false},
		"one state":           {"\x80\x02}}(" + state + "uq\x01b.", true},
		"one state again":     {"\x80\x02}}(" + state + "uq\x01b" + strings.Repeat("h\x01b", 1000) + ".", false},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, ok := payload.User([]byte(test.value), "")
		runtime.ReadMemStats(&after)
		if ok != test.found {
			t.Errorf("%s: found a user: %v, want %v", name, ok, test.found)
		}
		if used := after.TotalAlloc - before.TotalAlloc; used > 16<<20 {
			t.Errorf("%s: took %d MiB for %d KiB", name, used>>20, len(test.value)>>10)
		}
	}
}
