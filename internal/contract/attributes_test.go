package contract_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestAttributes_Canonical(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		`{"b": 1, "a" : [1 , 2]}`: `{"a":[1,2],"b":1}`, ` "x" `: `"x"`, `12345678901234567890`: `12345678901234567890`,
		`"<&>"`: `"<&>"`, `1.50`: `1.50`, `true`: `true`, `"a\u0062"`: `"ab"`,
	} {
		got, err := contract.CanonicalPatch(session.AttributePatch{"x": json.RawMessage(in)},
			contract.DefaultAttributeLimits())
		if err != nil || string(got["x"]) != want {
			t.Errorf("%s: %s, %v; want %s", in, got["x"], err, want)
		}
	}
	first, err := contract.CanonicalAttributes(session.Attributes{
		"keep": []byte("1"),
		"drop": []byte("null"),
	},
		contract.DefaultAttributeLimits(),
	)
	if err != nil || len(first) != 1 {
		t.Errorf("first values with a null: %v, %v", first, err)
	}
}

func TestAttributeLimits_Boundaries(t *testing.T) {
	t.Parallel()
	value := func(n int) json.RawMessage { return json.RawMessage(`"` + strings.Repeat("a", n-2) + `"`) }
	nested := func(n int) json.RawMessage {
		return json.RawMessage(strings.Repeat("[", n) + strings.Repeat("]", n))
	}
	many := func(n, size int) session.AttributePatch {
		p := session.AttributePatch{}
		for i := range n {
			p[fmt.Sprintf("%04d", i)] = value(size)
		}
		return p
	}
	for name, c := range map[string]struct {
		patch session.AttributePatch
		code  session.Code
	}{
		"the largest value":       {session.AttributePatch{"x": value(4096)}, ""},
		"a value too large":       {session.AttributePatch{"x": value(4097)}, session.CodeTooLarge},
		"a huge value":            {session.AttributePatch{"x": value(1 << 20)}, session.CodeTooLarge},
		"the longest name":        {session.AttributePatch{strings.Repeat("n", 128): value(2)}, ""},
		"a name too long":         {session.AttributePatch{strings.Repeat("n", 129): value(2)}, session.CodeTooLarge},
		"as many as there may be": {many(64, 100), ""},
		"one too many":            {many(65, 100), session.CodeTooLarge},
		"as much as there may be": {many(4, 4092), ""},
		"too much in all":         {many(4, 4093), session.CodeTooLarge},
		"the deepest":             {session.AttributePatch{"x": nested(32)}, ""},
		"too deep":                {session.AttributePatch{"x": nested(33)}, session.CodeTooLarge},
		"brackets in a string":    {session.AttributePatch{"x": json.RawMessage(`"` + strings.Repeat(`[\"`, 100) + `"`)}, ""},
		"no name":                 {session.AttributePatch{"": value(2)}, session.CodeInvalid},
		"a control character":     {session.AttributePatch{"a\nb": value(2)}, session.CodeInvalid},
		"no value":                {session.AttributePatch{"x": nil}, session.CodeInvalid},
		"two values":              {session.AttributePatch{"x": json.RawMessage(`1 2`)}, session.CodeInvalid},
		"a bracket too many":      {session.AttributePatch{"x": json.RawMessage(`1]`)}, session.CodeInvalid},
		"bytes that are no UTF-8": {session.AttributePatch{"x": json.RawMessage("\"\xff\"")}, session.CodeInvalid},
		"a repeated key":          {session.AttributePatch{"x": json.RawMessage(`{"a":1,"a":2}`)}, session.CodeInvalid},
		"no JSON":                 {session.AttributePatch{"x": json.RawMessage(`{a:1}`)}, session.CodeInvalid},
	} {
		if _, err := contract.CanonicalPatch(c.patch, contract.DefaultAttributeLimits()); session.CodeOf(err) != c.code {
			t.Errorf("%s: %v, want %q", name, err, c.code)
		}
	}
}

func FuzzCanonicalAttribute(f *testing.F) {
	f.Add([]byte(`{"b":[1,2,{"a":null}]}`))
	f.Add([]byte(`"\ud800"`))
	f.Fuzz(func(t *testing.T, value []byte) {
		once, err := contract.CanonicalPatch(session.AttributePatch{"x": value}, contract.DefaultAttributeLimits())
		if err != nil {
			return
		}
		twice, err := contract.CanonicalPatch(session.AttributePatch{"x": once["x"]}, contract.DefaultAttributeLimits())
		if err != nil || string(twice["x"]) != string(once["x"]) {
			t.Errorf("%q is canonical as %q, and that as %q (%v)", value, once["x"], twice["x"], err)
		}
	})
}
