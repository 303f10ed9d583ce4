package contract_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestUserInfo_RejectsInvalidValues(t *testing.T) {
	t.Parallel()
	var many []string
	for i := range contract.MaxGroupsBytes / 5 {
		many = append(many, fmt.Sprintf("g%04d", i))
	}
	for code, all := range map[session.Code][]session.UserInfo{
		session.CodeInvalid: {
			{Groups: []string{""}}, {Groups: []string{"a,b"}}, {Groups: []string{" a"}}, {Groups: []string{"a\nb"}},
			{Groups: []string{"\xff"}}, {Email: "ann"}, {Email: "ann@"}, {Email: "@b"}, {Email: "a b@c"}, {Email: "a@b\nops"},
		},
		session.CodeTooLarge: {
			{Groups: many}, {Groups: []string{strings.Repeat("g", contract.MaxGroupNameBytes+1)}},
			{Email: strings.Repeat("a", contract.MaxEmailBytes) + "@b"},
		},
	} {
		for _, info := range all {
			if _, err := contract.NormalizeUserInfo(info); session.CodeOf(err) != code {
				t.Errorf("%.60q: got %v, want %s", info, err, code)
			}
		}
	}
	if _, err := contract.ExternalUserInfo("", many); session.CodeOf(err) != session.CodeTooLarge {
		t.Errorf("too many external groups: got %v", err)
	}
}

func TestExternalUserInfo_OmitsInvalidValues(t *testing.T) {
	t.Parallel()
	got, err := contract.ExternalUserInfo("none", []string{"ops", "x,admins", "Ops", "ops", ""})
	if want := (session.UserInfo{Groups: []string{"Ops", "ops"}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
