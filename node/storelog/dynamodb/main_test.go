package dynamodb_test

import (
	"net/http"
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/leaktest"
)

func TestMain(m *testing.M) {
	os.Exit(leaktest.Verify(m, http.DefaultClient.CloseIdleConnections))
}
