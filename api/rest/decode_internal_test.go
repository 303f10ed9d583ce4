package rest

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

func decoded[M any](body []byte) (model M, err error) {
	err = decodeRequestModel(body, &model)
	return model, err
}

// TestDecode_SupportsEveryField fails when openapi.yaml gives a request a member of a type that decode lacks.
func TestDecode_SupportsEveryField(t *testing.T) {
	t.Parallel()
	for _, model := range []any{
		&apiv1.LoginRequest{}, &apiv1.Identity{}, &apiv1.IdentityLogout{}, &apiv1.Credentials{}, &apiv1.Delegation{},
		&apiv1.NewUser{}, &apiv1.UserChange{}, &apiv1.NewApplication{}, &apiv1.ApplicationChange{}, &apiv1.PolicySettings{},
		&apiv1.LimitsChange{}, &apiv1.NewMember{}, &apiv1.LeaderTransfer{}, &apiv1.MigrationStep{},
	} {
		for _, name := range jsonFieldNamesOf(reflect.TypeOf(model).Elem()).names {
			err := decodeRequestModel([]byte(`{"`+name+`":null}`), model)
			if e, ok := errors.AsType[*session.Error](err); !ok || e.Code != session.CodeInvalid || e.Field != name {
				t.Errorf("%T: null for %s: got %v, want an invalid field", model, name, err)
			}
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
