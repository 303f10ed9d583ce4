package payload_test

import (
	"encoding/hex"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/profile/payload"
)

// A stored is one line of a file in testdata. paths says where to look: "-" stands for the known places. Behind "="
// stands the id, where it is not 42.
type stored struct {
	name, paths string
	value       []byte
}

// samples are values that real applications stored, most of them after the log-in of the user 42.
func samples(t testing.TB) []stored { return lines(t, "testdata/samples.txt", strconv.Unquote) }

// written are values that the programs in testdata wrote in PHP, Ruby, Python and Java.
func written(t testing.TB) []stored {
	return lines(t, "testdata/values.txt", func(text string) (string, error) {
		value, err := hex.DecodeString(text)
		return string(value), err
	})
}

func lines(t testing.TB, file string, decode func(string) (string, error)) []stored {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var all []stored
	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSpace(line), " ", 3)
		if len(fields) != 3 {
			t.Fatalf("%s: a line has %d fields, want 3: %.80s", file, len(fields), line)
		}
		value, err := decode(fields[2])
		if err != nil {
			t.Fatalf("%s: %s: %v", file, fields[0], err)
		}
		all = append(all, stored{fields[0], fields[1], []byte(value)})
	}
	if len(all) < 10 {
		t.Fatalf("%s has only %d values", file, len(all))
	}
	return all
}

func TestUser(t *testing.T) {
	t.Parallel()
	for _, stored := range append(samples(t), written(t)...) {
		for spec := range strings.SplitSeq(stored.paths, ",") {
			path, want, other := strings.Cut(spec, "=")
			if !other {
				want = "42"
			}
			path = strings.TrimPrefix(path, "-")
			id, place, ok := payload.User(stored.value, path)
			if id != want || ok != (want != "") || ok && place == "" {
				t.Errorf("%s: User(%q) = %q, %q, %v, want %q", stored.name, path, id, place, ok, want)
			}
		}
		if id, _, ok := payload.User(stored.value, payload.None); id != "" || ok {
			t.Errorf("%s: found %q although nobody may look", stored.name, id)
		}
	}
}

func TestUserAtPath(t *testing.T) {
	t.Parallel()
	const plain = `{"user":{"id":42,"username":"ann","role":"editor","mail":"ann@shop.test"},"a.b":{"c":7}}`
	for _, test := range []struct{ value, path, want string }{
		{plain, "user", "42"},
		{plain, "user.mail", "ann@shop.test"},
		{plain, "a.b.c", "7"},
		{plain, "user.none", ""},
		{plain, "user.id.deeper", ""},
		{`{"user":{"email":"e","username":"u","sub":"s","user_id":"_","userId":"U","_id":"i"}}`, "user", "i"},
		{`{"user":{"email":"e","username":"u","sub":null}}`, "user", "u"},
		{`{"user":1.5}`, "user", ""},
		{`{"user":""}`, "user", ""},
		{`{"user":"a\nb"}`, "user", ""},
		{"gaR1c2VyKg==", "user", "42"}, // base64 of msgpack, as fasthttp/session writes it
	} {
		id, place, ok := payload.User([]byte(test.value), test.path)
		if id != test.want || place != test.path && ok || ok != (test.want != "") {
			t.Errorf("User(%.60q, %q) = %q, %q, %v, want %q", test.value, test.path, id, place, ok, test.want)
		}
	}
}

// A name is no log-in: it can stand there before the password was checked, or before the second factor.
func TestNobodyIsLoggedIn(t *testing.T) {
	t.Parallel()
	for _, value := range []string{
		"", "{", "null", "42", "PHPREDIS", "a:0:{}", "\x00\x00\x00\x02\x14\x00", "\x80", "\x80\x04", `{"passport":{}}`,
		`{"user":42,"user_id":42,"userId":42,"username":"ann","login.id":42}`,
		`{"session":{"userId":"42"}}`,
		`_sf2_attributes|a:1:{s:23:"_security.last_username";s:3:"ann";}`,
		`s:32:"eyJpdiI6ImdQbXNYb0VNVnJBOUtma3Jh";`,
		"\xc2D\xf5T\xf7\xea\x9c\xe6k\xb9*\xdd\x81\xeenW$\x7f\xf8\xd8]\x92\x10\x0b\xb6",
	} {
		if id, place, ok := payload.User([]byte(value), ""); ok || id != "" {
			t.Errorf("User(%q) = %q at %q", value, id, place)
		}
	}
}

func TestUserOfHash(t *testing.T) {
	t.Parallel()
	spring := ""
	for _, stored := range written(t) {
		if stored.name == "java-security-context" {
			spring = string(stored.value)
		}
	}
	for _, test := range []struct {
		hash     map[string]string
		path, id string
		place    string
	}{
		{map[string]string{"data": `{"passport":{"user":42}}`, "expiry": "1797560333044"}, "", "42", "data.passport.user"},
		{map[string]string{"data": `{"user":{"id":42}}`}, "data.user", "42", "data.user"},
		{map[string]string{"user_id": "42"}, "user_id", "42", "user_id"},
		{map[string]string{"user_id": "42"}, "", "", ""},
		{map[string]string{"username": "anna"}, "username", "anna", "username"}, // also good base64
		{map[string]string{"user": `{"id":42}`}, "user", "42", "user"},
		{map[string]string{"user": `{"name":42}`}, "user", "", ""},
		{map[string]string{"a.b": `{"id":42}`}, "a.b.id", "42", "a.b.id"},
		{map[string]string{"user_id": "42"}, payload.None, "", ""},
		{map[string]string{"sessionAttr:SPRING_SECURITY_CONTEXT": spring}, "", "ann",
			"sessionAttr:SPRING_SECURITY_CONTEXT.authentication.principal"},
	} {
		field := func(name string) []byte {
			if value, ok := test.hash[name]; ok {
				return []byte(value)
			}
			return nil
		}
		id, place, ok := payload.UserOfHash(field, test.path)
		if id != test.id || ok != (test.id != "") || ok && place != test.place {
			t.Errorf("UserOfHash(%.80q, %q) = %q, %q, %v, want %q at %q",
				fmt.Sprint(test.hash), test.path, id, place, ok, test.id, test.place)
		}
	}
}

func TestInspectWrite_SpringLogout(t *testing.T) {
	t.Parallel()
	const integer = "\xac\xed\x00\x05sr\x00\x11java.lang.Integer\x12\xe2\xa0\xa4\xf7\x81\x878\x02\x00\x01I\x00\x05value" +
		"xr\x00\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\x00\x00xp"
	for timeout, logout := range map[string]bool{
		integer + "\x00\x00\x00\x00": true, integer + "\x00\x00\x07\x08": false, integer + "\xff\xff\xff\xff": false,
		"0": true, "1800": false, "{}": false, "": false,
	} {
		w, ok := payload.InspectWrite("hmset", []string{"key", "maxInactiveInterval", timeout}, "")
		if w.User != "" || ok != logout {
			t.Errorf("timeout %q: got %+v, %v, want no user, %v", timeout, w, ok, logout)
		}
	}
}
