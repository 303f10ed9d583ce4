package node_test

import (
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/session"
)

// A join that cannot work is rejected as the caller's error, not as an internal one.
func TestAddMember_RejectsInvalidAddresses(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, nil)
	admin := c.admin(0)
	cases := []struct {
		address string
		want    session.Code
	}{
		{
			"",
			session.CodeInvalid,
		}, {"nowhere", session.CodeInvalid}, {":8701", session.CodeInvalid}, {"127.0.0.1:0", session.CodeInvalid},
		{"127.0.0.1:99999", session.CodeInvalid}, {"[::1", session.CodeInvalid},
		{testutil.ReserveAddress(t), session.CodeConflict},
	}
	for _, invite := range cases {
		if _, err := c.nodes[0].AddMember(t.Context(), admin, invite.address); session.CodeOf(err) != invite.want {
			t.Errorf("invite %q: %v, want %s", invite.address, err, invite.want)
		}
	}
}
