package dynamodb_test

import (
	"net/http"
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestMain(m *testing.M) {
	os.Exit(testutil.VerifyNoLeaks(m, http.DefaultClient.CloseIdleConnections))
}
