package access_test

import (
	"net/netip"
	"testing"

	"github.com/hydrastore/hydrastore/internal/clientnet"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/nodetest"
	"github.com/hydrastore/hydrastore/session"
)

// A service that only logs users in and out would otherwise share its turns with unauthenticated floods.
func TestAuthorizeWrite_MarksSubnetAsAuthenticated(t *testing.T) {
	t.Parallel()
	service := nodetest.New(t, nodetest.Options{})
	call := contract.Call{
		Key:     service.AddUser(t, "shop", accessPassword, session.RoleService),
		Address: netip.MustParseAddr("198.51.100.1"), Subnets: fairqueue.NewAuthenticatedSubnets(),
	}
	if _, err := service.Login(t.Context(), call, session.Login{User: "ann", Trusted: true}); err != nil {
		t.Fatal(err)
	}
	if _, isAuthenticated := call.Subnets.Path(clientnet.Subnet(call.Address)); !isAuthenticated {
		t.Error("the subnet of the service is not authenticated")
	}
}
