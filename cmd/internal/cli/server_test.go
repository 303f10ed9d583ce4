package cli_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// fetch returns the status and body of a response, or 0 if there is none.
func fetch(t *testing.T, url string) (status int, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	check(t, err)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	check(t, err)
	return response.StatusCode, string(text)
}

// serverWithBlockedLog returns the command `server`, with a standard error that nobody reads.
func serverWithBlockedLog(t *testing.T, apiAddress string) *cli.Program {
	t.Helper()
	dir, err := os.MkdirTemp("", "hs") // short enough for the operator socket
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	r, w := io.Pipe()
	t.Cleanup(func() { r.Close() })
	return &cli.Program{Args: []string{"server"}, Stdout: io.Discard, Stderr: w, Environ: []string{
		"HYDRASTORE_NODE_DATA_DIR=" + dir, "HYDRASTORE_API_LISTEN=" + apiAddress, "HYDRASTORE_API_DRAIN_DELAY=0s",
		"HYDRASTORE_PEER_LISTEN=127.0.0.1:0", "HYDRASTORE_GOSSIP_LISTEN=127.0.0.1:0", "HYDRASTORE_LOG_LEVEL=debug",
	}}
}

func TestServer_ServesAndStopsWhileLogOutputIsBlocked(t *testing.T) {
	t.Parallel()
	address := testutil.ReserveAddress(t)
	program := serverWithBlockedLog(t, address)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	exited := make(chan int, 1)
	go func() { exited <- program.Run(ctx) }()
	testutil.Eventually(t, "ready", func() bool {
		status, _ := fetch(t, "http://"+address+"/readyz")
		return status == http.StatusOK
	})
	if status, _ := fetch(t, "http://"+address+"/v1/session"); status != http.StatusUnauthorized {
		t.Errorf("a check without a key has status %d, want 401", status)
	}
	_, metrics := fetch(t, "http://"+address+"/metrics")
	if !strings.Contains(metrics, "\nhydrastore_dropped_log_lines_total 0\n") {
		t.Error("the metrics do not show that no line was dropped yet")
	}
	stop()
	if code := <-exited; code != cli.ExitOK {
		t.Errorf("exit code %d, want %d", code, cli.ExitOK)
	}
}

func TestServer_ExitsOnErrorWhileLogOutputIsBlocked(t *testing.T) {
	t.Parallel()
	occupied := httptest.NewServer(http.NotFoundHandler())
	defer occupied.Close()
	program := serverWithBlockedLog(t, occupied.Listener.Addr().String())
	if code := program.Run(t.Context()); code != cli.ExitFailure {
		t.Errorf("exit code %d, want %d", code, cli.ExitFailure)
	}
}
