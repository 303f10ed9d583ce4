//go:build integration

package e2e_test

import (
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamodbtest"
)

// The CLI creates the table, and a write on either node is visible on both.
func TestDynamoDB_TwoNodes(t *testing.T) {
	t.Parallel()
	server := dynamodbtest.Start(t)
	secret := "HYDRASTORE_STORAGE_AWS_SECRET_KEY=secret-of-the-test"
	made := command{args: []string{
		"backend", "create-table", "--storage-type", "dynamodb", "--storage-table", "session_tokens",
		"--storage-aws-region-name", "eu-west-1",
		"--storage-aws-access-key", "key", "--storage-endpoint", server.Endpoint,
	}, environ: []string{secret}}.run(t)
	if !strings.Contains(made.stdout, "session_tokens serves") || made.code != 0 {
		t.Errorf("create-table: exit code %d\n%s\n%s", made.code, made.stdout, made.stderr)
	}
	c := startCluster(t, 2, func(_ int, settings fields) {
		stateless(settings, fields{
			"type": "dynamodb", "table": "session_tokens", "aws_region_name": "eu-west-1", "aws_access_key": "key",
			"aws_secret_key": "secret-of-the-test", "endpoint": server.Endpoint,
		})
	})
	service := c.service(c.admin())
	issued := c.must(0, http.StatusCreated, trustedLogin(service, "ada", nil)).body
	if got := c.must(1, http.StatusOK, check(issued.Key)).body; got.ID != issued.ID {
		t.Errorf("at the other node: got session %q, want %q", got.ID, issued.ID)
	}
	c.must(1, http.StatusNoContent, logOut(issued.Key))
	c.must(0, http.StatusUnauthorized, check(issued.Key))
	for _, n := range c.nodes {
		n.signal(syscall.SIGTERM) // the node flushes its log before it exits
		n.awaitExit()
		if strings.Contains(n.log(), "secret-of-the-test") {
			t.Errorf("the log of %s holds the secret key", n.name)
		}
	}
}
