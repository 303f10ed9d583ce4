package contract_test

import (
	"fmt"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestNormalizeRoles(t *testing.T) {
	t.Parallel()
	roles, err := contract.NormalizeRoles([]session.Role{"user", "admin", "user"})
	if err != nil || fmt.Sprint(roles) != "[admin user]" {
		t.Errorf("roles %v, %v", roles, err)
	}
	if _, err := contract.NormalizeRoles([]session.Role{"root"}); err == nil {
		t.Error("role root is accepted")
	}
}
