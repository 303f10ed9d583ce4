package profile_test

import (
	"compress/zlib"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
)

// slowValue takes long to decode for its size, although a reader keeps little of it.
type slowValue struct {
	name, encoding string
	content        profile.RedisKeyContent
}

func (v slowValue) classifier(t testing.TB) *profile.SessionKeyClassifier {
	format := "type: hash"
	if v.encoding != "" {
		format = "encodings: [" + v.encoding + "]"
	}
	glob := "login_*_" + strings.Repeat("?", 39) + "x" // like that of Laravel
	return classifier(t, profile.Options{
		Source: `{name: a, keys: ["{id}"], user: ["` + glob + `"], logged_out: ["state=` + glob + `"], ` + format + `}`,
	})
}

// slowValues have up to 63 kB each.
func slowValues() []slowValue {
	r := strings.Repeat
	name := "login_" + r("_", 244)
	javaObjects := func(field string) string { // an array of 120, with 100 fields each
		const array = "\xac\xed\x00\x05ur\x00\x02[L12345678\x02\x00\x00xp\x00\x00\x00\x78"
		class := "r\x00\x01C12345678\x02\x00\x64" + r("B"+field, 100) + "xp"
		return array + "s" + class + r("z", 100) + r("sq\x00\x7e\x00\x02"+r("z", 100), 119)
	}
	return []slowValue{
		{"JSON elements", "json", set("[" + r("1,", 30_000) + "1]")},
		{"JSON escapes", "json", set("{" + r(`"\n":1,`, 9000) + `"a":1}`)},
		{"JSON names", "json", set("{" + r(`"`+name+`":1,`, 240) + `"a":1}`)},
		{"JSON condition", "json", set(`{"state":"` + r(name, 240) + `"}`)},
		{"MessagePack elements", "msgpack", set("\xdc\xea\x60" + r("\x01", 60_000))},
		{"MessagePack nested", "msgpack", set("\x81\xa1a\xdc\xea\x60" + r("\x01", 60_000))},
		{"MessagePack names", "msgpack", set("\xde\x4e\x20" + r("\xa1a\x01", 20_000))},
		{"PHP names", "php-session", set(r(name+"|N;", 240))},
		{"igbinary repeated name", "igbinary",
			set("\x00\x00\x00\x02\x15\x03\x20\x11\xfa" + name + "\x00" + r("\x0e\x00\x00", 799))},
		{"Java fields", "java", set(javaObjects("\x00\x01a"))},
		{"Java repeated names", "java", set(javaObjects("\x00\xfa" + name))},
		{"hash fields", "", hset(slices.Repeat([]string{"a", "1"}, 30_000)...)},
		{"deleted hash fields", "", written("hdel", slices.Repeat([]string{name}, 240)...)},
	}
}

// BenchmarkSlowValues reports the time for each charged byte. A payload.Budget assumes about 4 ns.
func BenchmarkSlowValues(b *testing.B) {
	for _, v := range slowValues() {
		b.Run(v.name, func(b *testing.B) {
			c := v.classifier(b)
			charged := 0
			for b.Loop() {
				budget := payload.NewBudget(b.Context(), profile.MaxDecodeBytes)
				c.ExtractOwner(v.content.WithBudget(budget))
				charged += max(1, profile.MaxDecodeBytes-budget.Remaining())
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(charged), "ns/charged-byte")
		})
	}
}

func TestOwner_SlowValuesExceedSmallBudget(t *testing.T) {
	t.Parallel()
	for _, v := range slowValues() {
		budget := payload.NewBudget(t.Context(), profile.SmallDecodeBytes)
		got := describe(v.classifier(t).ExtractOwner(v.content.WithBudget(budget)))
		if got != unreadable || !budget.Exhausted() {
			t.Errorf("%s: got %q with %d bytes left, want an exhausted budget", v.name, got, budget.Remaining())
		}
	}
}

func TestOwner_LongIDExceedsSmallBudget(t *testing.T) {
	t.Parallel()
	c := classifier(t, profile.Options{Framework: "hash", UserField: "u"})
	budget := payload.NewBudget(t.Context(), profile.SmallDecodeBytes)
	owner := c.ExtractOwner(hset("u", strings.Repeat("4", 1<<20)).WithBudget(budget))
	if owner.Kind != profile.Unreadable || !budget.Exhausted() {
		t.Errorf("got an id of %d bytes with %d bytes left, want an exhausted budget", len(owner.ID), budget.Remaining())
	}
}

// The charges for time must not reject the densest values of the default size.
func TestOwner_DenseValuesFitLargeBudget(t *testing.T) {
	t.Parallel()
	const size = contract.DefaultApplicationValueBytes
	r := strings.Repeat
	for _, v := range []slowValue{
		{"JSON elements", "json", set(`{"u":[42` + r(",1", size/2) + `]}`)},
		{"JSON members", "json", set(`{` + r(`"a":1,`, size/6) + `"u":[42]}`)},
		{"MessagePack elements", "msgpack", set("\x81\xa1u\xdd\x00\x40\x00\x00" + r("*", size))},
		{"DEFLATE blocks", "zlib json", set(deflateInBlocks(`{"u":[42]}`, 4000))},
	} {
		c := classifier(t, profile.Options{Source: `{name: a, keys: ["{id}"], user: [u.0], encodings: [` + v.encoding + `]}`})
		if got := describe(c.ExtractOwner(v.content)); got != "42" {
			t.Errorf("%s: got %q, want 42", v.name, got)
		}
	}
}

func deflateInBlocks(text string, blocks int) string {
	var out strings.Builder
	w := zlib.NewWriter(&out)
	w.Write([]byte(text))
	for range blocks {
		w.Flush()
	}
	w.Close()
	return out.String()
}
