package middleware_test

import (
	"os"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestMain(m *testing.M) { os.Exit(testutil.VerifyNoLeaks(m)) }
