package client_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

// The error says what to change, instead of quoting the handshake failure.
func TestTLS_ExplainsErrors(t *testing.T) {
	t.Parallel()
	resp := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	plain, secure := httptest.NewUnstartedServer(resp), httptest.NewUnstartedServer(resp)
	for _, s := range []*httptest.Server{plain, secure} {
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		t.Cleanup(s.Close)
	}
	plain.Start()
	secure.StartTLS()
	trusted := x509.NewCertPool()
	trusted.AddCert(secure.Certificate())
	for name, test := range map[string]struct {
		address string
		tls     *tls.Config
		want    string
	}{
		"http to https": {"http://" + secure.Listener.Addr().String(), nil, "the node takes https only: write https://"},
		"https to http": {"https://" + plain.Listener.Addr().String(), nil,
			"the node takes http, not https: write http://"},
		"unknown authority": {secure.URL, nil, "signed by an authority that is not trusted here"},
		"another name": {secure.URL, &tls.Config{RootCAs: trusted, ServerName: "other.test", MinVersion: tls.VersionTLS12},
			"for other names than the address"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, err := client.New(client.Config{Addresses: []string{test.address}, TLS: test.tls, Rounds: 1})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if _, err = c.ListUsers(context.Background(), session.PageRequest{}); err == nil ||
				!strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q in it", err, test.want)
			}
		})
	}
}
