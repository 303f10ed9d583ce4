package main

import (
	"crypto/x509"
	"os"
	"os/exec"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// The container image has no CA files. The test runs itself in a process that finds none either.
func TestRoots_ExistWithoutCAFiles(t *testing.T) {
	t.Parallel()
	if os.Getenv("SSL_CERT_FILE") == os.DevNull {
		if pool, err := x509.SystemCertPool(); err != nil || pool.Equal(x509.NewCertPool()) {
			t.Fatalf("there are no root certificates: %v", err)
		}
		return
	}
	testutil.SkipIfShort(t)
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull, "SSL_CERT_DIR="+t.TempDir())
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
