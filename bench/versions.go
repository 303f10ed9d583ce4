package main

// This file hides the differences between the current Hydrastore and the earlier commits that -against builds.

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
)

// serverHelp is the output of `hydrastore server --help`, which lists the flags of that build.
type serverHelp string

func readServerHelp(ctx context.Context, program string) (serverHelp, error) {
	help, err := exec.CommandContext(ctx, program, "server", "--help").Output()
	if err != nil {
		return "", fmt.Errorf("list the flags of %s: %w", program, err)
	}
	return serverHelp(help), nil
}

// has reports whether the build lists the flag, given as --name or --name=value.
func (h serverHelp) has(flag string) bool {
	name, _, _ := strings.Cut(flag, "=")
	return strings.Contains(string(h), name+" ")
}

// translate returns the flags under the names that the build uses: storage.* was once tokenizer.*.
func (h serverHelp) translate(flags []string) []string {
	translated := make([]string, len(flags))
	for i, flag := range flags {
		if rest, ok := strings.CutPrefix(flag, "--storage-"); ok && h.has("--tokenizer-"+rest) {
			flag = "--tokenizer-" + rest
		}
		translated[i] = flag
	}
	return translated
}

// createApplication creates an application over the operator socket and returns its key. It sends only the name: the Go
// client sends every setting, and earlier commits reject those they do not know.
func createApplication(ctx context.Context, socket, name string) (key string, err error) {
	body := strings.NewReader(fmt.Sprintf(`{"name":%q}`, name))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://operator/v1/applications", body)
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/json")
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	response, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		problem, _ := io.ReadAll(response.Body) // the status is enough
		return "", fmt.Errorf("%s: %s", response.Status, problem)
	}
	var issued struct{ Key string }
	err = json.NewDecoder(response.Body).Decode(&issued)
	return issued.Key, err
}
