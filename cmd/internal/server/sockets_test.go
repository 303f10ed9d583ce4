package server_test

import (
	"net"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestSocketBudget_CoversAllClientPorts(t *testing.T) {
	t.Parallel()
	settings := map[string]string{"protocols.redis.allow_unencrypted": "true"}
	ports := []string{"api.listen", "api.admin_listen", "protocols.redis.listen", "protocols.sentinel.listen"}
	for _, port := range ports {
		settings[port] = testutil.ReserveAddress(t)
	}
	s, _ := startLogged(t, settings)
	for _, port := range ports {
		conn, err := net.Dial("tcp", settings[port])
		if err != nil {
			t.Fatal(err)
		}
		testutil.Eventually(t, "a connection at "+port, func() bool { return s.BudgetedSockets() == 1 })
		conn.Close()
		testutil.Eventually(t, "its removal at "+port, func() bool { return s.BudgetedSockets() == 0 })
	}
}
