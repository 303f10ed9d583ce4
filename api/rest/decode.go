package rest

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// maxListElements bounds every array of a request body, before the service validates it.
const maxListElements = 64

// decodeRequestModel reads a JSON object into a request model of package apiv1, to which model points. It rejects
// unknown and repeated members, null, and a missing required member. It checks types only: the service validates the
// values. The model keeps no reference to body. Errors have session.CodeInvalid or CodeTooLarge, and name the member.
func decodeRequestModel(body []byte, model any) error {
	if patch, ok := model.(*session.AttributePatch); ok {
		*patch = session.AttributePatch{}
		return jsonbody.ReadObject(body, collectAttributesInto(*patch))
	}
	target := reflect.ValueOf(model).Elem()
	fields := jsonFieldNamesOf(target.Type())
	missing := slices.Clone(fields.required)
	err := jsonbody.ReadObject(body, func(name string, v *jsonbody.Value) error {
		missing = slices.DeleteFunc(missing, func(required string) bool { return required == name })
		return fields.decodeField(target, name, v)
	})
	if err == nil && len(missing) > 0 {
		return session.Invalid(missing[0], "is needed")
	}
	return err
}

// jsonFieldNames holds the JSON names of a model's fields: all of them in field order, and the required ones.
type jsonFieldNames struct{ names, required []string }

// fieldCache maps the reflect.Type of a model to its *jsonFieldNames.
var fieldCache = new(sync.Map)

func jsonFieldNamesOf(t reflect.Type) *jsonFieldNames {
	if cached, ok := fieldCache.Load(t); ok {
		return cached.(*jsonFieldNames)
	}
	fields := &jsonFieldNames{}
	for field := range t.Fields() {
		name, _, optional := strings.Cut(field.Tag.Get("json"), ",omitempty")
		fields.names = append(fields.names, name)
		if !optional {
			fields.required = append(fields.required, name)
		}
	}
	fieldCache.Store(t, fields)
	return fields
}

func (f *jsonFieldNames) decodeField(model reflect.Value, name string, v *jsonbody.Value) error {
	i := slices.Index(f.names, name)
	if i < 0 {
		return v.Errorf("unknown member; this body takes %s", strings.Join(f.names, ", "))
	}
	return decodeValue(model.Field(i), v)
}

func decodeValue(target reflect.Value, v *jsonbody.Value) (err error) {
	switch to := target.Addr().Interface().(type) {
	case *bool:
		*to, err = v.Boolean()
	case *int:
		*to, err = v.Int()
	case *int64:
		*to, err = v.Int64()
	case *uint64:
		n, err := v.Int64()
		*to = uint64(n)
		if n < 0 {
			return v.Errorf("is out of range")
		}
		return err
	case *apiv1.Seconds:
		*(*time.Duration)(to), err = v.Seconds()
	case *session.Attributes:
		*to = session.Attributes{}
		err = v.ForEachMember(collectAttributesInto(*to))
	case *netip.Addr:
		*to, err = parseString(v, parseAddress)
	case *session.ID:
		*to, err = parseString(v, parseID)
	default:
		err = decodeByKind(target, v)
	}
	return err
}

func decodeByKind(target reflect.Value, v *jsonbody.Value) error {
	switch target.Kind() {
	case reflect.String:
		text, err := v.Text()
		target.SetString(text)
		return err
	case reflect.Slice: // of strings
		texts, err := v.Strings(maxListElements)
		target.Set(reflect.MakeSlice(target.Type(), len(texts), len(texts)))
		for i, text := range texts {
			target.Index(i).SetString(text)
		}
		return err
	case reflect.Pointer:
		target.Set(reflect.New(target.Type().Elem()))
		return decodeValue(target.Elem(), v)
	case reflect.Struct:
		fields := jsonFieldNamesOf(target.Type())
		return v.ForEachMember(func(name string, v *jsonbody.Value) error { return fields.decodeField(target, name, v) })
	}
	return fmt.Errorf("decode %s: unsupported type %s", v.Field, target.Type())
}

func parseString[T any](v *jsonbody.Value, parse func(field, text string) (T, error)) (parsed T, err error) {
	text, err := v.Text()
	if err != nil {
		return parsed, err
	}
	return parse(v.Field, text)
}

func parseID(field, text string) (session.ID, error) {
	id, err := session.ParseID(text)
	if err != nil {
		return id, session.Invalid(field, "must be the id of a session")
	}
	return id, nil
}

// collectAttributesInto stores attributes one by one. It stops reading at session.MaxAttributes.
func collectAttributesInto(all map[string]json.RawMessage) func(string, *jsonbody.Value) error {
	return func(name string, v *jsonbody.Value) (err error) {
		if len(all) == session.MaxAttributes {
			return contract.ErrTooManyAttributes()
		}
		all[name], err = v.Raw()
		return err
	}
}
