package contract_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func TestGainsRights(t *testing.T) {
	t.Parallel()
	const user, service, admin = session.RoleUser, session.RoleService, session.RoleAdmin
	if contract.GainsRights([]session.Role{admin}, []session.Role{service}) ||
		!contract.GainsRights([]session.Role{user}, []session.Role{service}) {
		t.Error("GainsRights returned the wrong result")
	}
}
