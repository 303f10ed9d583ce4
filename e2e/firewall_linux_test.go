//go:build integration

package e2e_test

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestFirewall_LimitsConnectionsOfEachClient(t *testing.T) {
	nft, ip := testutil.RequireProgram(t, "/usr/sbin/nft"), testutil.RequireProgram(t, "ip")
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	rules := mustReplace(t, mustReadText(t, "../deploy/forward-auth/limits.nft"), "4096", fmt.Sprint(clientLimit))
	for range 2 { // the second load replaces the first
		runWithInput(t, rules, nft, "-f", "-")
	}
	for _, address := range []string{"fd00::1", "fd00::2", "fd00:0:0:1::1"} {
		runWithInput(t, "", ip, "address", "add", address, "dev", "lo", "nodad")
	}
	l, err := net.Listen("tcp", ":8080")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	for _, c := range []struct{ proxy, client, sameClient, other string }{
		{"127.0.0.1:8080", limitedClient, limitedClient, otherClient},
		{"[::1]:8080", "fd00::1", "fd00::2", "fd00:0:0:1::1"},
	} {
		for range clientLimit {
			if _, err := httpConnFrom(t, c.client, c.proxy); err != nil {
				t.Fatalf("within the limit: %v", err)
			}
		}
		if _, err := httpConnFrom(t, c.sameClient, c.proxy); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("beyond the limit of %s: got %v, want ECONNREFUSED", c.client, err)
		}
		if _, err := httpConnFrom(t, c.other, c.proxy); err != nil {
			t.Errorf("from another client: %v", err)
		}
	}
}

func runWithInput(t *testing.T, input, program string, args ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, args...)
	command.Stdin = strings.NewReader(input)
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", command, err, output)
	}
}
