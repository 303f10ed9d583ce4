package rest

import (
	"encoding/json"
	"errors"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/session"
)

func decoded[M any](body []byte) (model M, err error) {
	err = decodeRequestModel(body, &model)
	return model, err
}

func TestDecode_RejectsNullInEveryField(t *testing.T) {
	t.Parallel()
	for _, model := range []any{
		&apiv1.LoginRequest{}, &apiv1.Identity{}, &apiv1.IdentityLogout{}, &apiv1.Credentials{}, &apiv1.Delegation{},
		&apiv1.NewUser{}, &apiv1.UserChange{}, &apiv1.NewApplication{}, &apiv1.ApplicationChange{}, &apiv1.PolicySettings{},
		&apiv1.LimitsChange{}, &apiv1.NewMember{}, &apiv1.LeaderTransfer{}, &apiv1.MigrationStep{},
	} {
		names, _ := jsonbody.MemberNames(reflect.TypeOf(model).Elem())
		for _, name := range names {
			err := decodeRequestModel([]byte(`{"`+name+`":null}`), model)
			if e, ok := errors.AsType[*session.Error](err); !ok || e.Code != session.CodeInvalid || e.Field != name {
				t.Errorf("%T: null for %s: got %v, want an invalid field", model, name, err)
			}
		}
	}
}

func TestDecode_FillsModel(t *testing.T) {
	t.Parallel()
	body := []byte(`{"user":"ada","client_ip":"::ffff:192.0.2.1","idle_timeout_s":1.001,` +
		`"identity":{"issuer":"i","subject":"s"},"attributes":{"cart":[1, null],"gone":null}}`)
	got, err := decoded[apiv1.LoginRequest](body)
	if err != nil {
		t.Fatal(err)
	}
	clear(body) // the server reuses the buffer
	want := apiv1.LoginRequest{
		User: "ada", ClientIP: netip.MustParseAddr("192.0.2.1"), IdleTimeoutS: new(apiv1.Seconds(1001 * time.Millisecond)),
		Identity:   &apiv1.Identity{Issuer: "i", Subject: "s"},
		Attributes: session.Attributes{"cart": json.RawMessage(`[1, null]`), "gone": json.RawMessage(`null`)},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestDecode_NamesFieldAndReason(t *testing.T) {
	t.Parallel()
	tooMany := `{"user":"a","roles":[` + strings.Repeat(`"user",`, maxListElements) + `"user"]}`
	for _, test := range []struct {
		model               any
		body, field, reason string
	}{
		{&apiv1.NewUser{}, `{}`, "user", "is needed"},
		{&apiv1.NewUser{}, `{"User":"a"}`, "User", "line 1, column 2: unknown member; this body takes disabled, email"},
		{&apiv1.NewUser{}, `{"7":"a"}`, "7", "unknown member"},
		{&apiv1.NewUser{}, `{"password":123456}`, "password", "line 1, column 13: must be a string"},
		{&apiv1.NewUser{}, `{"disabled":"true"}`, "disabled", "must be true or false"},
		{&apiv1.NewUser{}, `{"roles":"user"}`, "roles", "must be an array"},
		{&apiv1.NewUser{}, `{"roles":["user",1]}`, "roles", "must be a string"},
		{&apiv1.NewUser{}, `{"roles":[null]}`, "roles", "must not be null"},
		{&apiv1.NewUser{}, tooMany, "roles", "has at most 64 elements"},
		{&apiv1.LoginRequest{}, `{"identity":{"sid":null}}`, "identity.sid", "must not be null"},
		{&apiv1.LoginRequest{}, `{"identity":{"x":1}}`, "identity.x", "this body takes issuer, sid, subject"},
		{&apiv1.LoginRequest{}, `{"attributes":[]}`, "attributes", "must be an object"},
		{&apiv1.LoginRequest{}, `{"client_ip":""}`, "client_ip", "must be an IPv4 or IPv6 address"},
		{&apiv1.LoginRequest{}, `{"client_ip":"fe80::1%eth0"}`, "client_ip", "without port and zone"},
		{&apiv1.LoginRequest{}, `{"revoke_session_id":"x"}`, "revoke_session_id", "a session id has 26 characters"},
		{&apiv1.LoginRequest{}, `{"idle_timeout_s":"1"}`, "idle_timeout_s", "must be a number"},
		{&apiv1.LoginRequest{}, `{"idle_timeout_s":1e12}`, "idle_timeout_s", "is out of range"},
		{&apiv1.LoginRequest{}, `{"idle_timeout_s":0.0005}`, "idle_timeout_s", "must be a whole number of milliseconds"},
		{&apiv1.LimitsChange{}, `{"max_sessions":1.5}`, "max_sessions", "must be a whole number"},
		{&apiv1.LimitsChange{}, `{"max_sessions":2147483648}`, "max_sessions", "is out of range"},
		{&apiv1.MigrationStep{}, `{"number":-1}`, "number", "must be a whole number, 0 or more"},
	} {
		err := decodeRequestModel([]byte(test.body), test.model)
		e, ok := errors.AsType[*session.Error](err)
		if !ok || e.Code != session.CodeInvalid || e.Field != test.field || !strings.Contains(e.Message, test.reason) {
			t.Errorf("%s: got %v, want the field %q and %q", test.body, err, test.field, test.reason)
		}
	}
}

// FuzzDecoders checks that no body makes a decoder panic and that accepted values are consistent.
func FuzzDecoders(f *testing.F) {
	for _, seed := range []string{
		`{"user":"ada","password":"p","policy":"default","permanent":true,"idle_timeout_s":2.5,"attributes":{"a":{"b":[1]}},"sealed_attributes":{"s":1},"client_ip":"::1","user_agent":"x"}`,
		`{"user":"bob","password":"12345678","roles":["admin"],"policies":["default"],"disabled":true}`,
		`{"idle_timeout_s":1.5,"absolute_lifetime_s":0,"touch_window_s":-1,"attributes":"local","attributes_write":"bearer","inactivity_timeout_s":3600,"no_tickle":true,"bind_address":"strict","allow_permanent":true,"allow_longer_idle":true,"rotate_grace_s":0,"key_format":"ws"}`,
		`{"peer_address":"a:1"}`, `{"id":"n1"}`, `{"a":null}`, "{\"\xff\":1}", `[]`, ``,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if m, err := decoded[apiv1.LoginRequest](body); err == nil && m.ToDomain().Trusted && m.ToDomain().Password != "" {
			t.Error("a trusted login has a password")
		}

		if patch, err := decoded[session.AttributePatch](body); err == nil {
			for name, value := range patch {
				if !json.Valid(value) {
					t.Errorf("%q has %q", name, value)
				}
			}
		}
		m, err := decoded[apiv1.PolicySettings](body)
		if idle := m.ToDomain().IdleTimeout; err == nil && idle != nil && *idle%time.Millisecond != 0 {
			t.Errorf("got %v", *idle)
		}
		if m, err := decoded[apiv1.Credentials](body); err == nil && m.ToDomain().Trusted && m.ToDomain().Password != "" {
			t.Error("a trusted reauthentication has a password")
		}
		_, _ = decoded[apiv1.NewUser](body)
		_, _ = decoded[apiv1.UserChange](body)
		_, _ = decoded[apiv1.NewMember](body)
		_, _ = decoded[apiv1.LeaderTransfer](body)
	})
}
