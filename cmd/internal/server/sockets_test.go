package server_test

import (
	"net"
	"strings"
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
	// Until the node is available, the Sentinel closes each connection at once.
	testutil.Eventually(t, "the Sentinel", func() bool { return repliesToPing(settings["protocols.sentinel.listen"]) })
	testutil.Eventually(t, "no connection", func() bool { return s.BudgetedSockets() == 0 })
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

func TestMaxConnections_LowerLimitIsLoggedOnce(t *testing.T) {
	t.Parallel()
	_, log := startLogged(t, map[string]string{
		"limits.memory": "256MiB", "protocols.redis.allow_unencrypted": "true",
		"protocols.redis.listen": testutil.ReserveAddress(t),
	})
	if got := strings.Count(log.String(), "allows fewer connections"); got != 1 {
		t.Errorf("got %d such lines, want 1:\n%s", got, log)
	}
}

func repliesToPing(address string) bool {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("*1\r\n$4\r\nPING\r\n")); err != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 64))
	return err == nil
}
