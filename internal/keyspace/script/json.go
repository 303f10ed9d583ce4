package script

import (
	"fmt"
	"math"
	"strings"

	lua "github.com/yuin/gopher-lua"
)

// jsonSettings are the options of Lua CJSON 2.1.
type jsonSettings struct {
	encodeDepth, decodeDepth int
	precision                int
	sparseRatio, sparseSafe  int
	sparseAsObject           bool
	invalidNumbers           bool
	keepBuffer               bool // has no effect
}

func defaultJSONSettings() jsonSettings {
	return jsonSettings{
		encodeDepth: maxNesting, decodeDepth: maxNesting, precision: luaPrecision,
		sparseRatio: 2, sparseSafe: 10, keepBuffer: true,
	}
}

// jsonLibrary is cjson. Go's JSON packages do not fit: cjson passes bytes that are not UTF-8 through unchanged, and
// scripts store its exact output.
func jsonLibrary() functionTable {
	return functionTable{
		"encode": jsonEncode,
		"decode": jsonDecode,
		"encode_max_depth": func(c luaCall) int {
			return c.updateIntSetting(1, &c.json.encodeDepth, 1, math.MaxInt32)
		},
		"decode_max_depth": func(c luaCall) int {
			return c.updateIntSetting(1, &c.json.decodeDepth, 1, math.MaxInt32)
		},
		"encode_number_precision": func(c luaCall) int { return c.updateIntSetting(1, &c.json.precision, 1, luaPrecision) },
		"encode_invalid_numbers":  func(c luaCall) int { return c.updateBoolSetting(&c.json.invalidNumbers) },
		"encode_keep_buffer":      func(c luaCall) int { return c.updateBoolSetting(&c.json.keepBuffer) },
		"encode_sparse_array": func(c luaCall) int {
			c.SetTop(3)
			return c.updateBoolSetting(&c.json.sparseAsObject) +
				c.updateIntSetting(2, &c.json.sparseRatio, 0, math.MaxInt32) + c.updateIntSetting(3, &c.json.sparseSafe, 0,
				math.MaxInt32)
		},
	}
}

// updateIntSetting changes a setting if argument i is present, and pushes its value.
func (c luaCall) updateIntSetting(i int, setting *int, low, high int) int {
	n := c.intArgOr(i, *setting)
	c.checkArg(low <= n && n <= high, i, fmt.Sprintf("expected integer between %d and %d", low, high))
	*setting = n
	return c.pushResults(lua.LNumber(n))
}

func (c luaCall) updateBoolSetting(setting *bool) int {
	switch c.Get(1) {
	case lua.LTrue, lua.LString("on"):
		*setting = true
	case lua.LFalse, lua.LString("off"):
		*setting = false
	default:
		c.checkArg(c.Get(1) == lua.LNil, 1, "invalid option")
	}
	return c.pushResults(lua.LBool(*setting))
}

type jsonEncoder struct{ memoryLimitedBuffer }

func jsonEncode(c luaCall) int {
	c.checkArg(c.GetTop() == 1, 1, "expected 1 argument")
	e := jsonEncoder{memoryLimitedBuffer{c: c}}
	e.encode(c.Get(1), 1)
	return c.pushResults(e.value())
}

func (e *jsonEncoder) encode(value lua.LValue, depth int) {
	switch v := value.(type) {
	case lua.LString:
		e.quote(string(v), escapeJSON)
	case lua.LNumber:
		e.write(e.formatNumber(v))
	case lua.LBool:
		e.write(v.String())
	case *lua.LNilType, *lua.LUserData:
		e.write("null")
	case *lua.LTable:
		if depth > min(e.c.json.encodeDepth, maxNesting) {
			e.c.throwf("Cannot serialise, excessive nesting (%d)", depth)
		}
		if length := e.arrayLength(v); length > 0 {
			e.encodeArray(v, length, depth)
		} else {
			e.encodeObject(v, depth)
		}
	default:
		e.c.throwf("Cannot serialise %s: type not supported", v.Type())
	}
}

func (e *jsonEncoder) formatNumber(n lua.LNumber) string {
	if !isFinite(float64(n)) && !e.c.json.invalidNumbers {
		e.c.throwf("Cannot serialise number: must not be NaN or Inf")
	}
	return formatNumber(float64(n), e.c.json.precision)
}

// arrayLength is positive if t is encoded as an array.
func (e *jsonEncoder) arrayLength(t *lua.LTable) int {
	count, highest := e.c.entryCountAndMaxIndex(t)
	settings := &e.c.json
	if settings.sparseRatio == 0 || highest <= max(count*settings.sparseRatio, settings.sparseSafe) {
		return highest
	}
	if !settings.sparseAsObject {
		e.c.throwf("Cannot serialise table: excessively sparse array")
	}
	return 0
}

func (e *jsonEncoder) encodeArray(t *lua.LTable, length, depth int) {
	separator := "["
	for i := range length {
		e.write(separator)
		e.encode(t.RawGetInt(i+1), depth+1)
		separator = ","
	}
	e.write("]")
}

func (e *jsonEncoder) encodeObject(t *lua.LTable, depth int) {
	e.write("{")
	separator := ""
	for key, value := range e.c.tableEntries(t) {
		if n, ok := key.(lua.LNumber); ok {
			key = lua.LString(e.formatNumber(n))
		} else if key.Type() != lua.LTString {
			e.c.throwf("Cannot serialise %s: table key must be a number or string", key.Type())
		}
		e.write(separator)
		e.encode(key, depth)
		e.write(":")
		e.encode(value, depth+1)
		separator = ","
	}
	e.write("}")
}

// The bytes that JSON escapes with one letter, and those letters.
const (
	jsonEscaped       = "\"\\/\b\f\n\r\t"
	jsonEscapeLetters = `"\/bfnrt`
)

func escapeJSON(b byte) string {
	if i := strings.IndexByte(jsonEscaped, b); i >= 0 {
		return `\` + jsonEscapeLetters[i:i+1]
	}
	if matchesCharacterClass(b, 'c') {
		return fmt.Sprintf(`\u%04x`, b)
	}
	return ""
}
