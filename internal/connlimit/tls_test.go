package connlimit_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/connlimit"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestWrite_TimeoutEndsTLSWithoutInvalidRecord(t *testing.T) {
	t.Parallel()
	certFile, keyFile, pool := testutil.LoopbackCert(t)
	cert, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	clientEnd, serverEnd := net.Pipe()
	client := tls.Client(clientEnd, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"})
	readErr := make(chan error, 1)
	go func() {
		defer func() { _ = clientEnd.Close() }()
		_, err := client.Read(make([]byte, 1))
		readErr <- err
	}()

	limited := connlimit.New(connlimit.Limits{Total: 1, TLS: true}).Add(serverEnd)
	server := tls.Server(limited, &tls.Config{Certificates: []tls.Certificate{cert}})
	if err := server.Handshake(); err != nil {
		t.Fatal(err)
	}
	_ = server.SetWriteDeadline(time.Unix(1, 0))
	if _, err := server.Write([]byte("response")); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("got %v, want a timeout", err)
	}
	_ = server.Close()
	if err := <-readErr; !errors.Is(err, io.EOF) {
		t.Errorf("the client got %v, want the end of the connection", err)
	}
}
