package rest

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// maxListElements bounds every array of a request body, before the service validates it.
const maxListElements = 64

// strictUnmarshalers accept less than the types' own decoders, which the client uses for responses.
var strictUnmarshalers = json.JoinUnmarshalers(
	json.UnmarshalFromFunc(unmarshalInt),
	json.UnmarshalFromFunc(unmarshalSeconds),
	json.UnmarshalFromFunc(unmarshalAddress),
)

// decodeRequestModel reads a JSON object into a request model of package apiv1, to which model points. It rejects
// unknown and repeated members, null, and a missing required member. It checks types only: the service validates the
// values. The model keeps no reference to body. Errors have session.CodeInvalid or CodeTooLarge, and name the member.
func decodeRequestModel(body []byte, model any) error {
	if patch, ok := model.(*session.AttributePatch); ok {
		*patch = session.AttributePatch{}
		return jsonbody.ReadObject(body, collectAttributesInto(*patch))
	}
	_, missing := jsonbody.MemberNames(reflect.TypeOf(model).Elem())
	err := jsonbody.ReadObject(body, func(name string, v *jsonbody.Value) error {
		missing = slices.DeleteFunc(missing, func(required string) bool { return required == name })
		return checkMember(name, v)
	})
	if err != nil {
		return err
	}
	if err := jsonbody.Unmarshal(body, model, strictUnmarshalers); err != nil {
		return err
	}
	if len(missing) > 0 {
		return session.Invalid(missing[0], "is needed")
	}
	return nil
}

// checkMember rejects what jsonbody.Unmarshal would accept: null, which it takes for the zero value, and too many
// elements or attributes. An attribute's value may be null.
func checkMember(name string, v *jsonbody.Value) error {
	switch v.Kind() {
	case jsontext.KindBeginArray:
		return v.ForEachElement(maxListElements, func(element *jsonbody.Value) error {
			element.Field = v.Field
			return rejectNull(element)
		})
	case jsontext.KindBeginObject:
		if name == "attributes" || name == "sealed_attributes" {
			return v.ForEachMember(limitAttributeCount())
		}
		return v.ForEachMember(func(_ string, member *jsonbody.Value) error { return rejectNull(member) })
	}
	return rejectNull(v)
}

func rejectNull(v *jsonbody.Value) error {
	if v.Kind() != jsontext.KindNull {
		return nil
	}
	if _, err := v.Raw(); err != nil { // Kind has seen only the first byte
		return err
	}
	return v.Errorf("must not be null")
}

// limitAttributeCount stops reading at session.MaxAttributes.
func limitAttributeCount() func(string, *jsonbody.Value) error {
	count := 0
	return func(string, *jsonbody.Value) error {
		count++
		if count > session.MaxAttributes {
			return contract.ErrTooManyAttributes()
		}
		return nil
	}
}

// collectAttributesInto stores attributes one by one. It stops reading at session.MaxAttributes.
func collectAttributesInto(patch session.AttributePatch) func(string, *jsonbody.Value) error {
	return func(name string, v *jsonbody.Value) (err error) {
		if len(patch) == session.MaxAttributes {
			return contract.ErrTooManyAttributes()
		}
		patch[name], err = v.Raw()
		return err
	}
}

// unmarshalInt accepts 32 bits, on every platform.
func unmarshalInt(d *jsontext.Decoder, to *int) error {
	var n int32
	err := json.UnmarshalDecode(d, &n)
	*to = int(n)
	return err
}

// unmarshalSeconds rejects the values that apiv1.Seconds would clamp or round.
func unmarshalSeconds(d *jsontext.Decoder, to *apiv1.Seconds) error {
	var seconds float64
	if err := json.UnmarshalDecode(d, &seconds); err != nil {
		return err
	}
	const limit = math.MaxInt64 / float64(time.Second) / 2
	if math.Abs(seconds) > limit {
		return session.Errorf(session.CodeInvalid, "is out of range")
	}
	ms := math.Round(seconds * 1000)
	if math.Abs(ms-seconds*1000) > 1e-6*max(1, math.Abs(ms)) {
		return session.Errorf(session.CodeInvalid, "must be a whole number of milliseconds")
	}
	*to = apiv1.SecondsFromFloat(seconds)
	return nil
}

func unmarshalAddress(d *jsontext.Decoder, to *netip.Addr) (err error) {
	var text string
	if err := json.UnmarshalDecode(d, &text); err != nil {
		return err
	}
	*to, err = parseAddress("", text)
	return err
}
