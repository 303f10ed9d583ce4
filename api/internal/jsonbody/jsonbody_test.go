package jsonbody_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/session"
)

func ignore(string, *jsonbody.Value) error { return nil }

func TestErrors_Positions(t *testing.T) {
	t.Parallel()
	deep := strings.Repeat("[", jsonbody.MaxDepth)
	for _, test := range []struct{ body, field, position, about string }{
		{"", "body", "line 1, column 1: ", "the body is empty; a JSON object should be here"},
		{"\n\n x", "body", "line 3, column 2: ", "a JSON object should be here"},
		{"{\n\"a\" 1}", "a", "line 2, column 5: ", "expecting ':'"},
		{`{"a":}`, "a", "line 1, column 6: ", "missing value"},
		{`{"a":`, "a", "line 1, column 6: ", "the text ends too early"},
		{`{"a":1 "b":2}`, "body", "line 1, column 8: ", "expecting ',' or '}'"},
		{`{"a":[1 2]}`, "a", "line 1, column 9: ", "expecting ',' or ']'"},
		{`{"a":1,}`, "body", "line 1, column 8: ", "a name in double quotes should be here"},
		{`{a:1}`, "body", "line 1, column 2: ", "a name in double quotes should be here"},
		{`{"a":{"b":1, }}`, "a", "line 1, column 14: ", "a name in double quotes should be here"},
		{`{"a":1,"b":{"c":1,"c":2}}`, "b.c", "line 1, column 19: ", "given twice in one object"},
		{`{"a":1,"\u0061":2}`, "a", "line 1, column 8: ", "given twice in one object"},
		{"{\"a\":\"\xc3\"}", "a", "line 1, column 7: ", "not valid UTF-8"},
		{"{\"a\":\"\xed\xa0\x80\"}", "a", "line 1, column 7: ", "not valid UTF-8"},
		{`{"a":"\ud800"}`, "a", "line 1, column 7: ", "half of a surrogate pair"},
		{`{"a":"\ud800\ud800"}`, "a", "line 1, column 7: ", "half of a surrogate pair"},
		{`{"a":"\udc00\ud800"}`, "a", "line 1, column 7: ", "half of a surrogate pair"},
		{`{"a":"\x"}`, "a", "line 1, column 7: ", "no JSON string knows this escape"},
		{`{"a":"\u00g0"}`, "a", "line 1, column 7: ", "no JSON string knows this escape"},
		{"{\"a\":\"\n\"}", "a", "line 1, column 7: ", `invalid character '\n' in string`},
		{`{"a":"`, "a", "line 1, column 7: ", "the text ends too early"},
		{`{"a":"\`, "a", "line 1, column 7: ", "the text ends too early"},
		{`{"a":01}`, "body", "line 1, column 7: ", "expecting ',' or '}'"},
		{`{"a":-}`, "a", "line 1, column 7: ", "expecting digit"},
		{`{"a":1.}`, "a", "line 1, column 8: ", "expecting digit"},
		{`{"a":1e+}`, "a", "line 1, column 9: ", "expecting digit"},
		{`{"a":+1}`, "a", "line 1, column 6: ", "at start of value"},
		{`{"a":NaN}`, "a", "line 1, column 6: ", "at start of value"},
		{`{"a":nul}`, "a", "line 1, column 9: ", "in literal null"},
		{",", "body", "line 1, column 1: ", "a JSON object should be here"},
		{"{,}", "body", "line 1, column 3: ", "a name in double quotes should be here"},
		{"{}, ", "body", "line 1, column 3: ", "more text follows the JSON object"},
		{`{"a":1}x`, "body", "line 1, column 8: ", "more text follows the JSON object"},
		{`{"a":` + deep, "a", fmt.Sprintf("line 1, column %d: ", 5+jsonbody.MaxDepth), "nested more than 64 levels deep"},
		{`{"` + strings.Repeat("ä", 50) + `":}`, strings.Repeat("ä", 32) + "…", "line 1, column 105: ", "missing value"},
	} {
		err := jsonbody.ReadObject([]byte(test.body), ignore)
		var wrong *session.Error
		if !errors.As(err, &wrong) || wrong.Field != test.field ||
			!strings.HasPrefix(wrong.Message, test.position) || !strings.Contains(wrong.Message, test.about) {
			t.Errorf("%q: got %+v, want field %q, %s%s", test.body, err, test.field, test.position, test.about)
		}
	}
}

func TestValues(t *testing.T) {
	t.Parallel()
	const body = ` {"text":"a\"\\\/\b\f\n\r\tä\u00e4\ud83d\ude42","yes":true,"no":false,"int":-12,"list":["a","\u0062"],"none":[],"in":{"x":{"y":[1,{}]}}} `
	got := map[string]any{}
	err := jsonbody.ReadObject([]byte(body), func(name string, v *jsonbody.Value) (err error) {
		switch name {
		case "text":
			got[name], err = v.Text()
		case "yes", "no":
			got[name], err = v.Boolean()
		case "int":
			got[name], err = v.Int()
		case "list", "none":
			var list []string
			list, err = v.Strings(2)
			got[name] = fmt.Sprint(len(list), list)
		case "in":
			err = v.ForEachMember(func(inner string, v *jsonbody.Value) error {
				raw, err := v.Raw()
				got[v.Field] = string(raw)
				return err
			})
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]any{"text": "a\"\\/\b\f\n\r\tää🙂", "yes": true, "no": false, "int": -12,
		"list": "2 [a b]", "none": "0 []", "in.x": `{"y":[1,{}]}`}
	for name, value := range want {
		if got[name] != value {
			t.Errorf("%s: got %#v, want %#v", name, got[name], value)
		}
	}
}

// Duplicate names are also detected in objects that outgrow the small name set.
func TestReadObject_DuplicatesInLargeObjects(t *testing.T) {
	t.Parallel()
	var body strings.Builder
	body.WriteString("{")
	for i := range 100 {
		fmt.Fprintf(&body, `"n%d":1,`, i)
	}
	if err := jsonbody.ReadObject([]byte(body.String()+`"x":1}`), ignore); err != nil {
		t.Error(err)
	}
	for _, repeated := range []int{0, 15, 16, 17, 99} {
		err := jsonbody.ReadObject(fmt.Appendf(nil, `%s"n%d":1}`, body.String(), repeated), ignore)
		if err == nil || !strings.Contains(err.Error(), "given twice") {
			t.Errorf("n%d: got %v", repeated, err)
		}
	}
}

func TestReadObject_ReturnsCallbackError(t *testing.T) {
	t.Parallel()
	callerErr := errors.New("no")
	calls := 0
	err := jsonbody.ReadObject([]byte(`{"a":1,"b":2}`), func(string, *jsonbody.Value) error {
		calls++
		return callerErr
	})
	if err != callerErr || calls != 1 {
		t.Errorf("got %v after %d calls", err, calls)
	}
}

// FuzzReadObject checks that accepted input is valid UTF-8 and that encoding/json finds the same members.
func FuzzReadObject(f *testing.F) {
	for _, seed := range []string{`{}`, `{"a":1}`, `{},`, `{"a":"\ud83d\ude42","b":[1.5e-3,null,{"c":true}]}`, "{\"a\":\"\xff\"}", `{"a":1,"a":2}`, ` {"":[]} `, `{"a":"\u0000"}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		got := map[string]string{}
		err := jsonbody.ReadObject(body, func(name string, v *jsonbody.Value) error {
			// A caller may stop in the middle of a value and continue after it.
			stop := func(string, *jsonbody.Value) error { return errors.New("enough") }
			_, _ = v.Strings(1)
			_ = v.ForEachMember(stop)
			raw, err := v.Raw()
			if err != nil {
				return err
			}
			got[name] = string(raw)
			if text, err := v.Text(); err == nil {
				var same string
				if err := json.Unmarshal(raw, &same); err != nil || same != text {
					t.Errorf("text %q, encoding/json has %q, %v", text, same, err)
				}
			}
			_, _ = v.Int()
			_, _ = v.Strings(3)
			return nil
		})
		if err != nil {
			var wrong *session.Error
			if !errors.As(err, &wrong) || !strings.HasPrefix(wrong.Message, "line ") || !utf8.ValidString(wrong.Field) {
				t.Errorf("got %#v", err)
			}
			return
		}
		var want map[string]json.RawMessage
		if err := json.Unmarshal(body, &want); err != nil || !utf8.Valid(body) {
			t.Fatalf("accepted %q, but encoding/json returns %v", body, err)
		}
		if len(got) != len(want) {
			t.Fatalf("got %d members, want %d", len(got), len(want))
		}
		for name, raw := range want {
			if got[name] != string(raw) {
				t.Errorf("%q: got %q, want %q", name, got[name], raw)
			}
		}
	})
}

func TestValue_ElementsAndKinds(t *testing.T) {
	t.Parallel()
	const kinds = `{"a":[null,true,false,-1,2.5,"s",[1],{"b":2}]}`
	var got string
	read := func(body string, limit int, element func(v *jsonbody.Value) error) error {
		return jsonbody.ReadObject([]byte(body),
			func(_ string, v *jsonbody.Value) error { return v.ForEachElement(limit, element) })
	}
	if err := read(kinds, 8, func(v *jsonbody.Value) error {
		raw, err := v.Raw()
		got += v.Field + string(byte(v.Kind())) + string(raw) + " "
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if want := `a[0]nnull a[1]ttrue a[2]ffalse a[3]0-1 a[4]02.5 a[5]""s" a[6][[1] a[7]{{"b":2} `; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	nothing := func(*jsonbody.Value) error { return nil }
	for body, limit := range map[string]int{`{"a":[1,2]}`: 1, `{"a":1}`: 9, `{"a":{}}`: 9, `{"a":"[]"}`: 9} {
		if err := read(body, limit, nothing); err == nil {
			t.Errorf("%s with at most %d: no error", body, limit)
		}
	}
	if err := read(`{"a":[]}`, 0, nothing); err != nil {
		t.Error(err)
	}
	stop := errors.New("stop")
	if err := read(kinds, 8, func(*jsonbody.Value) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("got %v, want the element's own error", err)
	}
}
