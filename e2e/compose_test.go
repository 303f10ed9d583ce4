//go:build integration

package e2e_test

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	composeTimeout = 10 * time.Minute // builds the image and may pull others
	composeAddress = "127.0.0.1:8690" // published by docker-compose.yml
	composeProject = "hydrastore-e2e"
)

// Runs the commands of docs/operations.md: builds the image, starts the three nodes and HAProxy of docker-compose.yml,
// logs in, kills a container and checks the session. It needs a Docker engine.
func TestCompose_Up(t *testing.T) {
	needDocker(t)
	secrets := filepath.Join(t.TempDir(), "compose.env")
	text := "HYDRASTORE_ADMIN_PASSWORD=" + adminPassword + "\nHYDRASTORE_GOSSIP_KEYS=" + base64.StdEncoding.EncodeToString(
		randomBytes(t, 32),
	) + "\nHYDRASTORE_ENCRYPTION_KEYS=" + encryptionKey + "\n"
	if err := os.WriteFile(secrets, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	compose := func(ctx context.Context, args ...string) error {
		cmd := exec.CommandContext(
			ctx,
			"docker",
			append([]string{"compose", "--project-name", composeProject, "--env-file", secrets}, args...)...)
		cmd.Dir = ".."
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Logf("docker compose %v: %v\n%s", args, err, out[max(0, len(out)-8000):])
		}
		return err
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), composeTimeout)
		defer cancel()
		if t.Failed() {
			_ = compose(ctx, "logs", "--tail", "100")
		}
		if err := compose(ctx, "down", "--volumes", "--timeout", "10"); err != nil {
			t.Errorf("take the containers down: %v", err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), composeTimeout)
	defer cancel()
	if err := compose(ctx, "up", "--build", "--detach", "--wait"); err != nil {
		t.Fatal("the containers do not come up")
	}
	fromPage(t, "docker compose exec",
		"docker compose", "docker compose --project-name "+composeProject+" --env-file "+secrets)
	t.Run("a container alone", singleContainer)
	l := newHTTPConn(composeAddress)
	defer l.close()
	issued, err := l.expect(http.StatusCreated, logIn(adminName, adminPassword))
	if err != nil {
		t.Fatal(err)
	}
	if err := compose(ctx, "kill", "hydrastore1"); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "two containers to serve the session", func() error {
		a, err := l.expect(http.StatusOK, clusterStatus(issued.body.Key))
		if err == nil && len(a.body.Members) != 3 {
			err = errors.New("it does not see three members")
		}
		return err
	})
	if err := compose(ctx, "up", "--detach", "--wait"); err != nil {
		t.Fatal("the killed container does not come back")
	}
	if _, err := l.expect(http.StatusNoContent, logOut(issued.body.Key)); err != nil {
		t.Error(err)
	}
}

// singleContainer starts one node as documented, without colliding with a developer's own container.
func singleContainer(t *testing.T) {
	const name = composeProject + "-alone"
	t.Cleanup(func() {
		for _, remove := range [][]string{{"rm", "--force", name}, {"volume", "rm", name}} {
			if out, err := exec.CommandContext(context.Background(), "docker", remove...).CombinedOutput(); err != nil {
				t.Errorf("docker %v: %v\n%s", remove, err, out)
			}
		}
	})
	fromPage(t, "docker run", "--name hydrastore", "--name "+name, "--volume hydrastore:", "--volume "+name+":",
		"127.0.0.1:8700", testutil.ReserveAddress(t), "curl", "curl --fail --retry 30 --retry-delay 1 --retry-all-errors")
}

// fromPage runs the command block in docs/operations.md that contains text. changes are pairs of old and new strings to
// replace in it.
func fromPage(t *testing.T, text string, changes ...string) {
	t.Helper()
	page, err := os.ReadFile("../docs/operations.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		if !strings.Contains(block[1], text) {
			continue
		}
		commands := strings.NewReplacer(changes...).Replace(block[1])
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", commands)
		cmd.Dir = ".."
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s\n%v\n%s", commands, err, out)
		}
		return
	}
	t.Errorf("docs/operations.md has no commands with %q", text)
}

// needDocker skips the test unless a Docker engine with compose is available.
func needDocker(t *testing.T) {
	t.Helper()
	testutil.RequireExternal(t, nil)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for _, probe := range [][]string{{"info", "--format", "{{.ServerVersion}}"}, {"compose", "version"}} {
		err := exec.CommandContext(ctx, "docker", probe...).Run()
		if err == nil {
			continue
		}
		if os.Getenv("HYDRASTORE_DOCKER") == "require" {
			t.Fatalf("no Docker engine with compose is available: docker %s: %v", probe[0], err)
		}
		t.Skipf(
			"no Docker engine with compose is available (docker %s: %v); HYDRASTORE_DOCKER=require makes this a failure",
			probe[0],
			err,
		)
	}
}
