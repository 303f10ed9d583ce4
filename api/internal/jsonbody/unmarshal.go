package jsonbody

import (
	"encoding/json/v2"
	"errors"
	"reflect"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// Unmarshal decodes a body that ReadObject has accepted into the struct to which model points. It rejects unknown
// members and values of the wrong type, with errors like those of ReadObject. A custom unmarshaler rejects a value with
// a *session.Error, whose message is reported. The model keeps no reference to body.
func Unmarshal(body []byte, model any, custom *json.Unmarshalers) error {
	err := json.Unmarshal(body, model, json.RejectUnknownMembers(true), json.WithUnmarshalers(custom))
	rejected, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return err
	}
	return newParser(body, 0, "").errorf(rejectedField(rejected), int(rejected.ByteOffset), "%s", explain(rejected))
}

// MemberNames returns the JSON names of a struct's fields, and those of them that lack omitempty.
func MemberNames(model reflect.Type) (all, required []string) {
	all = make([]string, 0, model.NumField())
	for field := range model.Fields() {
		name, _, optional := strings.Cut(field.Tag.Get("json"), ",omitempty")
		all = append(all, name)
		if !optional {
			required = append(required, name)
		}
	}
	return all, required
}

// rejectedField returns the dotted path of the rejected member. For an element of an array, that is the array.
func rejectedField(e *json.SemanticError) string {
	pointer := e.JSONPointer
	if _, err := strconv.Atoi(pointer.LastToken()); err == nil && !errors.Is(e.Err, json.ErrUnknownName) {
		pointer = pointer.Parent()
	}
	field := ""
	for name := range pointer.Tokens() {
		field = joinFieldPath(field, name)
	}
	return field
}

// explain says what is wrong with a member. The library's own message names Go types and quotes the value, which may be
// a secret.
func explain(e *json.SemanticError) string {
	if custom, ok := errors.AsType[*session.Error](e.Err); ok {
		return custom.Message
	}
	if errors.Is(e.Err, json.ErrUnknownName) {
		names, _ := MemberNames(e.GoType)
		return "unknown member; this body takes " + strings.Join(names, ", ")
	}
	if errors.Is(e.Err, strconv.ErrRange) {
		return "is out of range"
	}
	switch e.GoType.Kind() {
	case reflect.Bool:
		return "must be true or false"
	case reflect.Int, reflect.Int32, reflect.Int64:
		return "must be a whole number"
	case reflect.Uint32, reflect.Uint64:
		return "must be a whole number, 0 or more"
	case reflect.Float64:
		return "must be a number"
	case reflect.Slice:
		return "must be an array"
	case reflect.Map, reflect.Struct:
		return "must be an object"
	}
	return "must be a string"
}
