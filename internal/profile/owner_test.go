package profile_test

import (
	"bytes"
	"compress/zlib"
	"context"
	"encoding/gob"
	"encoding/hex"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/keyspace"
	"github.com/hydrastore/hydrastore/internal/profile"
	"github.com/hydrastore/hydrastore/internal/profile/payload"
)

const anonymous, unreadable, unchanged = "", "(unreadable)", "(unchanged)"

const springContext = "sessionAttr:SPRING_SECURITY_CONTEXT"

func describe(o profile.SessionOwner) string {
	return map[profile.SessionOwnerKind]string{profile.Unreadable: unreadable, profile.Unchanged: unchanged}[o.Kind] + o.ID
}

func written(command string, args ...string) profile.RedisKeyContent {
	content, _ := profile.ContentFromCommand(command, append([]string{"key"}, args...))
	return content
}

func set(value string) profile.RedisKeyContent { return written("set", value) }

func hset(pairs ...string) profile.RedisKeyContent { return written("hset", pairs...) }

func php(text string) string { return fmt.Sprintf(`s:%d:"%s";`, len(text), text) }

func deflate(text string) string {
	var out bytes.Buffer
	w := zlib.NewWriter(&out)
	w.Write([]byte(text))
	w.Close()
	return out.String()
}

func gobbed(t testing.TB, value map[any]any) string {
	t.Helper()
	var out bytes.Buffer
	if err := gob.NewEncoder(&out).Encode(value); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// sample is a line of samples.txt (stored by applications) or values.txt (printed by the programs in testdata). In
// paths, "-" stands for those of the profile, and the id follows "=" unless it is 42.
type sample struct{ name, paths, value string }

func samples(t testing.TB) (all []sample) {
	t.Helper()
	for _, file := range []string{"testdata/samples.txt", "testdata/values.txt"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			fields := strings.SplitN(strings.TrimSpace(line), " ", 3)
			value, err := strconv.Unquote(fields[2])
			if err != nil {
				decoded, err := hex.DecodeString(fields[2])
				value = string(decoded)
				if err != nil {
					t.Fatalf("%s: %v", fields[0], err)
				}
			}
			all = append(all, sample{fields[0], fields[1], value})
		}
	}
	return all
}

func sampleValues(t testing.TB) map[string]string {
	values := map[string]string{}
	for _, s := range samples(t) {
		values[s.name] = s.value
	}
	return values
}

func (s sample) framework() string {
	for _, rule := range [][2]string{
		{"django-json", "django-redis-sessions"}, {"python-django", "django-redis-sessions"}, {"python-pickle", "django"},
		{"python", "flask-pickle"}, {"php-symfony", "symfony"}, {"php-laravel", "laravel"}, {"igbinary", "php"},
		{"ruby", "rails"}, {"rack", "rails"}, {"better", "better-auth"},
	} {
		if strings.HasPrefix(s.name, rule[0]) {
			return rule[1]
		}
	}
	name, _, _ := strings.Cut(s.name, "-")
	return name
}

func TestOwner_RecordedValues(t *testing.T) {
	t.Parallel()
	for _, s := range samples(t) {
		for spec := range strings.SplitSeq(s.paths, ",") {
			path, want, other := strings.Cut(spec, "=")
			if !other {
				want = "42"
			}
			c := classifier(t, profile.Options{Framework: s.framework(), UserField: strings.TrimPrefix(path, "-")})
			if got := describe(c.ExtractOwner(profile.ContentFromValue(keyspace.String(s.value)))); got != want {
				t.Errorf("%s at %s: got %q, want %q", s.name, path, got, want)
			}
			if got := describe(c.ExtractOwner(set(s.value[:len(s.value)/3]))); got != unreadable {
				t.Errorf("truncated %s: got %q", s.name, got)
			}
		}
	}
}

func TestOwner_Rules(t *testing.T) {
	t.Parallel()
	v := sampleValues(t)
	stored, _ := keyspace.AppendElements(nil, keyspace.TypeHash, []string{"other", "1"})
	long := strings.Repeat("x", 999)
	for i, test := range []struct {
		framework, path string
		content         profile.RedisKeyContent
		want            string
	}{
		{"", "", set(v["express-passport"]), anonymous},
		{"express", profile.None, set(v["express-passport"]), anonymous},
		{"express", "", written("setex", "60", v["express-passport"]), "42"},
		{"express", "", set(""), anonymous},
		{"express", "", set(`{"passport":{}}`), anonymous},
		{"express", "", set(`{"passport":{"user":0}}`), "0"},
		{"express", "", set(`{"passport":{"user":"\n` + long + `"}}`), "\n" + long},
		{"express", "", set(`{"passport":{"user":{"nick":"ann"}}}`), unreadable},
		{"express", "", set("42"), unreadable},
		{"express", "", hset("passport", "42"), unreadable},
		{"json", "u", set(`{"u":{"email":"e","username":"u","sub":null}}`), "u"},
		{"json", "u", set(`{"u":{"id":null}}`), anonymous},
		{"json", "[a.b].1", set(` { "a.b" : [ 6 , 7 ] } `), "7"},
		{"json", "u_*", set(`{"u_b":2,"u_a":1,"u_c":3}`), "1"},
		{"msgpack", "u", set("\x83\xa1f\xcb12345678\xa1t\xd6\xff1234\xa1u\xd1\xfe\xd4"), "-300"},
		{"php", "u", set(`u|C:1:"U":20:{a:1:{s:2:"id";i:42;}}`), "42"},
		{"rails", "", set("\x01" + deflate("\x04\x08[\x06"+v["ruby-warden"][2:])), "42"},
		{"mediawiki", "", set(`a:1:{s:8:"metadata";a:1:{s:6:"userId";i:0;}}`), anonymous},
		{"sa-token", "", set("-5"), anonymous},
		{"laravel", "", set(php("eyJpdiI6ImdQbXNY")), unreadable},
		{"magento", "", hset("data", ":sn:\x01\x02"), unreadable},

		// Content of end users.
		{"flask", "", set(`{"passport":42,"_user_id":"7"}`), "7"},
		{"django", "", set("\x80\x04\x8c\x16" + `{"_auth_user_id":"42"}.`), unreadable},
		{"express", "", set(`{"passport":"{\"user\":42}","passport.user":42}`), anonymous},
		{"express", "", set(`{"\ud800":"\\","a":"\"}],","passport":{"user":7}}`), "7"},
		{"hash", "name", hset("name", `{"id":42}`), `{"id":42}`},

		// Hashes.
		{"hash", "user.id", hset("user", `{"id":42}`), "42"},
		{"hash", "u", hset("u", "1", "u", "2"), "2"},
		{"hash", "u", hset("other", "u"), unchanged},
		{"hash", "u", written("hdel", "other"), unchanged},
		{"hash", "u", written("hdel", "other", "u"), anonymous},
		{"hash", "u", profile.ContentFromValue(stored), anonymous},
		{"hash", "other", profile.ContentFromValue(stored), "1"},
		{"spring", "", hset(springContext, v["java-security-context"]), "ann"},
		{"spring", "", hset(springContext, v["java-unauthenticated"]), anonymous},
		{"spring", "", hset(springContext, ""), anonymous},
		{"spring", "", hset("lastAccessedTime", v["java-zero"]), unchanged},
		{"spring", "", hset("maxInactiveInterval", v["java-zero"]), anonymous},
		{"spring", "", hset("maxInactiveInterval", "0"), anonymous},
		{"spring", "", hset("maxInactiveInterval", "1800"), unchanged},
	} {
		c := classifier(t, profile.Options{Framework: test.framework, UserField: test.path})
		if got := describe(c.ExtractOwner(test.content)); got != test.want {
			t.Errorf("case %d, %s: got %q, want %q", i, test.framework, got, test.want)
		}
	}
}

func TestOwner_GobWithApplicationTypes(t *testing.T) {
	t.Parallel()
	type item struct {
		Price float64
		Sizes [2]uint8
		Added time.Time
		Next  *item
	}
	type account struct {
		Cart map[string][]any
		Zero int
		ID   uint
	}
	gob.Register(item{})
	gob.Register(account{})
	cart := map[string][]any{"a": {item{1.5, [2]uint8{1, 200}, time.Now(), &item{}}, nil, 2i, []byte("b")}}
	value := gobbed(t, map[any]any{"user": account{Cart: cart, ID: 4200}, 7: true})
	if got := classifier(t, profile.Options{Framework: "gob", UserField: "user"}).ExtractOwner(
		set(value)); got.ID != "4200" {
		t.Errorf("got %+v", got)
	}
}

// This test is not parallel, because it counts the allocations of the process.
func TestOwner_LargeAndDeepValues(t *testing.T) {
	const size, deep = 4 << 20, 500
	const igbinary = "\x00\x00\x00\x02\x14\x02\x0d" // the version, an array of two, and the key ""
	r := strings.Repeat
	gob.Register([]any{})
	var nested any
	for range deep {
		nested = []any{nested}
	}
	for name, test := range map[string]struct {
		encoding, value, want string
		maxMiB                uint64 // allocated in total, including garbage
	}{
		"deep JSON":    {"json", `{"a":` + r("[", deep) + r("]", deep) + `,"u":42}`, "42", 1},
		"long JSON":    {"json", `{"a":[` + r("1,", size/2) + `1],"u":42}`, "42", 1},
		"deep msgpack": {"msgpack", "\x82\xa1a" + r("\x91", deep) + "\x01\xa1u*", "42", 1},
		"deep PHP":     {"php-session", "a|" + r("a:1:{i:0;", deep) + "N;" + r("}", deep) + "u|i:42;", "42", 16},
		"long PHP":     {"php-session", "a|a:450000:{" + r("i:1;i:1;", 450_000) + "}u|i:42;", "42", 80},
		"deep igbinary": {"igbinary", igbinary + r("\x14\x01\x0d", deep) + "\x00\x11\x01u\x06*",
			"42", 16},
		"deep Marshal": {"marshal", "\x04\x08{\x070" + r("[\x06", deep) + "0:\x06ui/", "42", 16},
		"deep gob":     {"gob", gobbed(t, map[any]any{"a": nested, "u": 42}), "42", 1},
		"long pickle":  {"pickle", "\x80\x04}(N]" + r("("+r("]\x94", 1000)+"e", 200) + "\x8c\x01uK*u.", "42", 32},
		"compressed":   {"zlib json", deflate(`{"a":"` + r("a", size) + `","u":42}`), "42", 32},

		"too deep":       {"php", r("a:1:{i:0;", 100_001) + "N;" + r("}", 100_001), unreadable, 32}, // PHP rejects it, too
		"too compressed": {"zlib json", deflate(`{"a":"` + r("a", 3*size) + `","u":42}`), unreadable, 64},
		"PHP count":      {"php", `a:4000000000:{`, unreadable, 1},
		"PHP length":     {"php", `s:9223372036854775807:"a";`, unreadable, 1},
		"igbinary count": {"igbinary", "\x00\x00\x00\x02\x16\xff\xff\xff\xff", unreadable, 1},
		"msgpack count":  {"msgpack", "\xdf\xff\xff\xff\xff", unreadable, 1},
		"Marshal count":  {"marshal", "\x04\x08[\x04\xff\xff\xff\x7f", unreadable, 1},
		"Java count":     {"java", "\xac\xed\x00\x05ur\x00\x02[J12345678\x02\x00\x00xp\x7f\xff\xff\xff", unreadable, 1},
	} {
		c := classifier(t, profile.Options{Source: `{name: a, keys: ["{id}"], user: [u], encodings: [` + test.encoding + `]}`})
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := describe(c.ExtractOwner(set(test.value)))
		runtime.ReadMemStats(&after)
		used := (after.TotalAlloc - before.TotalAlloc) >> 20
		t.Logf("%s: %d MiB", name, used)
		if got != test.want || used >= test.maxMiB {
			t.Errorf("%s: got %q with %d MiB, want %q with less than %d", name, got, used, test.want, test.maxMiB)
		}
	}
}

// Each value holds far more objects than its budget allows, in the cheapest form that its format has.
func TestOwner_StaysWithinBudget(t *testing.T) {
	const budgetBytes, n = 1 << 20, 400_000
	const maxAllocated = 4 * budgetBytes // including the garbage of growing slices
	r := strings.Repeat
	const java = "\xac\xed\x00\x05ur\x00\x02[L12345678\x02\x00\x00xp\x7f\xff\xff\xff"
	values := map[string][]string{
		"json": {
			"{" + r(`"u":1,`, n) + `"u":1}`, `{"\n` + r("\xff", n) + `":1,"u":1}`, `{"` + r(`\ud800`, n/8) + `":1,"u":1}`,
		},
		"devalue":       {"[" + r("1,", n) + "1]"},
		"msgpack":       {"\xdf\x00\x06\x1a\x80" + r("\xa1u\x01", n)},
		"pickle":        {"\x80\x04" + r("]", n) + ".", "\x80\x04N" + r("\x94", n) + "."},
		"php":           {"a:400000:{" + r("i:0;a:0:{}", n/2), r("a:1:{i:0;", n/4)},
		"php-session":   {r("u|N;", n)},
		"igbinary":      {"\x00\x00\x00\x02\x16\xff\xff\xff\xff" + r("\x11\x00\x14\x00", n)},
		"marshal":       {"\x04\x08[\x04\xff\xff\xff\x7f" + r("[\x00", n), "\x04\x08" + r("[\x06", n)},
		"rails-cache":   {"\x01" + deflate("\x04\x08[\x04\xff\xff\xff\x7f"+r("[\x00", n))},
		"storable":      {"\x05\x0b\x02\xff\xff\xff\xff" + r("\x05", n), "\x05\x0b" + r("\x04", n)},
		"java":          {java + r("t\x00\x00", n)},
		"gob":           {"\x01\x01\x03\x02\xfd\x06\x1a\x80" + r("\x00", n), "\x01\x01" + r("\x01\x00", n)},
		"scs":           {"\x01\x01\x03\x02\xfd\x06\x1a\x80" + r("\x00", n)},
		"zlib text":     {deflate(r("a", 8<<20))},
		"base64 text":   {r("a", 3<<20)},
		"django-signed": {r("a", 3<<20) + ":time:signature"},
	}
	for encoding, all := range values {
		c := classifier(t, profile.Options{Source: `{name: a, keys: ["{id}"], user: [u], encodings: [` + encoding + `]}`})
		for i, value := range all {
			budget := payload.NewBudget(t.Context(), budgetBytes)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			got := describe(c.ExtractOwner(set(value).WithBudget(budget)))
			runtime.ReadMemStats(&after)
			allocated := after.TotalAlloc - before.TotalAlloc
			t.Logf("%s %d: %d KiB", encoding, i, allocated>>10)
			if got != unreadable || !budget.Exhausted() || allocated > maxAllocated {
				t.Errorf("%s %d: got %q with %d KiB; budget exhausted: %v", encoding, i, got, allocated>>10, budget.Exhausted())
			}
		}
	}
}

func TestOwner_StopsAtDeadline(t *testing.T) {
	t.Parallel()
	c := classifier(t, profile.Options{Source: `{name: a, keys: ["{id}"], user: [u], encodings: [php-session]}`})
	content := set(strings.Repeat("a|N;", 10_000) + "u|i:42;")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, want := range []string{"42", unreadable} {
		if got := describe(c.ExtractOwner(content.WithBudget(payload.NewBudget(ctx, profile.MaxDecodeBytes)))); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		cancel()
	}
}

func FuzzOwner(f *testing.F) {
	for _, s := range samples(f) {
		f.Add(s.value)
	}
	f.Add(astroSession)
	var all []*profile.SessionKeyClassifier
	for _, p := range profile.BuiltinProfiles() {
		o := profile.Options{Framework: p.Name}
		if p.NeedsUserField {
			o.UserField = "*.*"
		}
		all = append(all, classifier(f, o))
	}
	f.Fuzz(func(t *testing.T, value string) {
		for _, c := range all {
			if prefix, _ := c.MatchSessionKey(value); !strings.HasPrefix(value, prefix) {
				t.Errorf("%s: prefix %q", c.Profile().Name, prefix)
			}
			for _, content := range []profile.RedisKeyContent{set(value), hset("data", value, springContext, value)} {
				if o := c.ExtractOwner(content); (o.Kind == profile.User) != (o.ID != "") {
					t.Errorf("%s: %+v", c.Profile().Name, o)
				}
			}
		}
	})
}
