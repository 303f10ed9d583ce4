package tlslimit_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/testutil"
	"github.com/hydrastore/hydrastore/internal/tlslimit"
)

// upload sends a ClientHello with about helloBytes of ALPN names and then dataBytes, and returns what the server read.
func upload(t *testing.T, version uint16, helloBytes, dataBytes int) (int64, error) {
	certFile, keyFile, pool := testutil.LoopbackCert(t)
	certificate, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener := tlslimit.NewListener(tcp, &tls.Config{Certificates: []tls.Certificate{certificate}})
	defer listener.Close()
	go func() {
		names := slices.Repeat([]string{strings.Repeat("x", 99)}, helloBytes/100)
		config := &tls.Config{RootCAs: pool, MaxVersion: version, NextProtos: names}
		client, err := tls.Dial("tcp", tcp.Addr().String(), config)
		if err != nil {
			return // the server's error is the result
		}
		defer client.Close()
		if _, err := client.Write(make([]byte, dataBytes)); err == nil && client.CloseWrite() == nil {
			_, _ = io.Copy(io.Discard, client)
		}
	}()
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	return io.Copy(io.Discard, server)
}

func TestServer_LimitsHandshakeMessagesButNotData(t *testing.T) {
	t.Parallel()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		if n, err := upload(t, version, 6<<10, 1<<20); n != 1<<20 || err != nil {
			t.Errorf("%s, 6 KiB: got %d bytes and %v, want all data", tls.VersionName(version), n, err)
		}
		if _, err := upload(t, version, 20<<10, 1); !errors.Is(err, tlslimit.ErrHandshakeTooLarge) {
			t.Errorf("%s, 20 KiB: got %v, want %v", tls.VersionName(version), err, tlslimit.ErrHandshakeTooLarge)
		}
	}
}
