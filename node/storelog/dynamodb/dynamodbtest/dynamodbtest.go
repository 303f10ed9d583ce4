// Package dynamodbtest provides tests with a DynamoDB-compatible server and empty tables.
package dynamodbtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb"
)

// Start runs a server until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	dir := testutil.ToolPath("dynalite-" + version)
	testutil.RequireProgram(t, "node")
	if _, err := os.Stat(filepath.Join(dir, "package-lock.json")); err != nil {
		t.Fatalf("%v: scripts/ci-deps installs dynalite", err)
	}
	server, err := startDynalite(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.stop(); err != nil {
			t.Error(err)
		}
	})
	return server
}

// Table creates an empty table and returns its settings.
func (s *Server) Table(t testing.TB) dynamodb.Config {
	t.Helper()
	c := dynamodb.Config{
		Table: fmt.Sprint("table", s.tables.Add(1)), Region: "eu-west-1", AccessKey: "test", SecretKey: "test-secret-key",
		Endpoint: s.Endpoint, Timeout: testutil.Timeout,
	}
	if err := dynamodb.CreateTable(t.Context(), c, t.Logf); err != nil {
		t.Fatal(err)
	}
	return c
}

// Open opens the store in a table. The caller must close it.
func Open(t testing.TB, c dynamodb.Config) *dynamodb.Store {
	t.Helper()
	store, err := dynamodb.Open(context.WithoutCancel(t.Context()), c)
	if err != nil {
		t.Fatal(err)
	}
	return store
}
