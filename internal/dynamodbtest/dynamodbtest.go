// Package dynamodbtest gives tests of several packages a server that speaks DynamoDB's protocol, and empty tables
// there.
package dynamodbtest

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/e2e/thorough"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb"
	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynalitetest"
)

// patience is longer than the setting's default: the server runs on a machine that has much else to do.
const patience = time.Minute

// T is a *testing.T or *testing.B. Only tests import testing.
type T interface {
	thorough.Test
	Cleanup(func())
	Context() context.Context
	Error(args ...any)
	Logf(format string, args ...any)
}

// Server is one server. It ends with the test that has started it.
type Server struct {
	Endpoint string // its URL

	tables atomic.Int64
}

// Start starts a server. It skips the test where that is not installed, unless all tests must run.
func Start(t T) *Server {
	t.Helper()
	thorough.Processes(t, dynalitetest.Available())
	server, err := dynalitetest.Start(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Stop(); err != nil {
			t.Error(err)
		}
	})
	return &Server{Endpoint: server.Endpoint}
}

// Table makes an empty table, and returns the settings for it.
func (s *Server) Table(t T) dynamodb.Config {
	t.Helper()
	c := dynamodb.Config{
		Table: fmt.Sprint("table", s.tables.Add(1)), Region: "eu-west-1", AccessKey: "test", SecretKey: "test-secret-key",
		Endpoint: s.Endpoint, Timeout: patience,
	}
	if err := dynamodb.CreateTable(t.Context(), c, t.Logf); err != nil {
		t.Fatal(err)
	}
	return c
}

// Open opens the store in a table. Whoever gets it closes it.
func Open(t T, c dynamodb.Config) *dynamodb.Store {
	t.Helper()
	store, err := dynamodb.Open(context.WithoutCancel(t.Context()), c)
	if err != nil {
		t.Fatal(err)
	}
	return store
}
