//go:build integration

package redistest

import (
	"net"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestStart_RetriesOccupiedPort(t *testing.T) {
	t.Parallel()
	_, err := Path()
	testutil.RequireExternal(t, err)
	var occupant net.Listener
	server, err := start(t.Context(), instance{dir: t.TempDir()}, func(port string) []string {
		if occupant == nil {
			if occupant, err = net.Listen("tcp", "127.0.0.1:"+port); err != nil {
				t.Fatal(err)
			}
		}
		return listen("", port)
	})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Stop()
	defer occupant.Close()
	if server.Address() == occupant.Addr().String() {
		t.Errorf("got %s, which belongs to another listener", server.Address())
	}
}
