package contract_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestApplication_Normalize(t *testing.T) {
	t.Parallel()
	a, err := contract.NormalizeApplication(session.Application{
		Name: " Shop ", Realm: "SHOP", SessionPatterns: []string{"s:{id}", "a:{id}", "s:{id}"},
	})
	if err != nil || a.Name != "shop" || a.Realm != "" || a.Policy != contract.PresetApplication ||
		strings.Join(a.SessionPatterns, " ") != "a:{id} s:{id}" {
		t.Errorf("got %+v, %v", a, err)
	}
	for field, wrong := range map[string]session.Application{
		"name": {Name: "a/b"}, "realm": {Name: "a", Realm: "b/"}, "policy": {Name: "a", Policy: "no name"},
		"session_patterns": {Name: "a", SessionPatterns: []string{""}},
		"user_field":       {Name: "a", UserField: strings.Repeat("a", 257)},
	} {
		var e *session.Error
		if _, err := contract.NormalizeApplication(wrong); !errors.As(err, &e) || e.Field != field {
			t.Errorf("%+v: %v, want an error about %s", wrong, err, field)
		}
	}
	if _, err := contract.NormalizeApplication(session.Application{Name: "Cluster"}); err == nil {
		t.Error("an application may be called as the cluster's own users are")
	}
}
