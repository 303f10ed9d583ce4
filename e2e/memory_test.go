//go:build integration

package e2e_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	memoryLimit      = 768 << 20 // of a small node
	unfinishedLogins = 1150
)

// A node with 768 MiB serves logins and checks while unauthenticated clients send 1,150 login requests that never
// finish. The test reads the peak memory (VmHWM) instead of enforcing a limit, so that a failure shows the excess.
func TestMemory_UnfinishedBodies(t *testing.T) {
	requireMeasurableMemory(t)
	t.Parallel()
	s, client := startWithTLS(t, func(*server, fields) {})
	stop := make(chan struct{})
	var attackers sync.WaitGroup
	defer attackers.Wait()
	defer close(stop)
	// The general body limit, and the limit for unauthenticated requests.
	for _, size := range []int{1<<20 - 1, 16<<10 - 1} {
		sendUnfinished(t, &attackers, stop, tlsClient(client), s.api, unfinishedLogins, size)
		serveMeanwhile(t, client, s.api)
		peak := peakMemory(t, s.cmd.Process.Pid)
		t.Logf("%d unfinished logins of %d bytes: peak memory %d MiB", unfinishedLogins, size, peak>>20)
		if peak > memoryLimit {
			t.Fatalf("the node has had %d MiB of memory, more than %d", peak>>20, memoryLimit>>20)
		}
	}
}

// Unauthenticated clients fill the Redis and Sentinel ports of the smallest node with TLS handshakes that never finish.
func TestMemory_UnfinishedHandshakes(t *testing.T) {
	requireMeasurableMemory(t)
	t.Parallel()
	const limitMiB, connsPerPort = 256, 1000
	sentinel := testutil.ReserveAddress(t)
	s, client := startWithTLS(t, func(s *server, settings fields) {
		settings["limits"].(fields)["memory"] = fmt.Sprint(limitMiB, "MiB")
		settings["protocols"] = fields{"redis": fields{"listen": s.redis}, "sentinel": fields{"listen": sentinel}}
	})
	hello := largeClientHello(t)
	for _, address := range []string{sentinel, s.redis} {
		answered := 0
		for range connsPerPort {
			if beginHandshake(t, address, hello) {
				answered++
			}
		}
		if answered < connsPerPort/2 {
			t.Fatalf("%s has answered only %d of %d handshakes", address, answered, connsPerPort)
		}
	}
	serveMeanwhile(t, client, s.api)
	peakMiB := peakMemory(t, s.cmd.Process.Pid) >> 20
	t.Logf("peak memory %d MiB", peakMiB)
	if peakMiB > limitMiB {
		t.Errorf("the node has had %d MiB of memory, more than %d", peakMiB, limitMiB)
	}
}

// largeClientHello returns the first record of a client that offers 10 kB of short ALPN names.
func largeClientHello(t *testing.T) []byte {
	t.Helper()
	client, server := net.Pipe()
	defer server.Close()
	config := &tls.Config{ServerName: "localhost", NextProtos: slices.Repeat([]string{"x"}, 5000)}
	go func() { _ = tls.Client(client, config).Handshake() }() // it fails when the pipe closes
	record := make([]byte, 16<<10)
	n, err := server.Read(record)
	if err != nil {
		t.Fatal(err)
	}
	return record[:n]
}

// beginHandshake reports whether the server has begun to reply. The connection stays open until the test ends.
func beginHandshake(t *testing.T, address string, hello []byte) bool {
	t.Helper()
	const handshakeRecord = 22 // RFC 8446, section 5.1
	conn, err := net.DialTimeout("tcp", address, waitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	_, _ = conn.Write(hello) // the read fails, too
	var contentType [1]byte
	_, err = conn.Read(contentType[:])
	return err == nil && contentType[0] == handshakeRecord
}

func requireMeasurableMemory(t *testing.T) {
	t.Helper()
	testutil.RequireIntegration(t)
	if runtime.GOOS != "linux" {
		t.Skip("the peak of a process's memory is read from Linux's /proc")
	}
	if testutil.RaceBinary() {
		t.Skip("the race detector multiplies the memory use that this test checks")
	}
}

// startWithTLS starts one node with TLS, and returns a client that trusts it. change edits its configuration.
func startWithTLS(t *testing.T, change func(*server, fields)) (*server, *http.Client) {
	t.Helper()
	certSource := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	t.Cleanup(certSource.Close)
	private, err := x509.MarshalPKCS8PrivateKey(certSource.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, dir: shortDir(t)}
	certificate, key := filepath.Join(c.dir, "api.pem"), filepath.Join(c.dir, "api.key")
	for file, block := range map[string]*pem.Block{
		certificate: {Type: "CERTIFICATE", Bytes: certSource.Certificate().Raw},
		key:         {Type: "PRIVATE KEY", Bytes: private},
	} {
		if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.changes = func(i int, settings fields) {
		defaultHashing(settings)
		change(c.nodes[i], settings)
		settings["api"].(fields)["tls"] = fields{"cert_file": certificate, "key_file": key}
	}
	s := c.allocateNode()
	c.configure(0, nil, 1)
	s.start()
	client := certSource.Client()
	testutil.Eventually(t, "the node to be ready", func() error {
		response, err := client.Get("https://" + s.api + "/readyz")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("status %s", response.Status)
		}
		return nil
	})
	return s, client
}

// tlsClient returns a client with its own connections.
func tlsClient(like *http.Client) *http.Client {
	trust := like.Transport.(*http.Transport).TLSClientConfig.RootCAs
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trust}}
	return &http.Client{Transport: transport}
}

// sendUnfinished starts n unauthenticated logins and sends each body except its end. It returns when each has been
// rejected or has sent that much. They stay open until stop is closed.
func sendUnfinished(
	t *testing.T,
	all *sync.WaitGroup,
	stop <-chan struct{},
	client *http.Client,
	address string,
	n, size int,
) {
	t.Helper()
	var sent sync.WaitGroup
	for range n {
		sent.Add(1)
		done := sync.OnceFunc(sent.Done)
		all.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
			defer cancel()
			limit := io.LimitReader(letters{}, int64(size-100))
			body := io.MultiReader(strings.NewReader(`{"user":"ada","password":"`), limit, &stalledReader{stop: stop, reached: done})
			request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+address+"/v1/sessions", body)
			if err != nil {
				t.Error(err)
				return
			}
			request.ContentLength = int64(size)
			request.Header.Set("Content-Type", "application/json")
			if response, err := client.Do(request); err == nil {
				response.Body.Close()
			}
			done()
		})
	}
	sent.Wait()
}

// letters is an endless reader.
type letters struct{}

func (letters) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

// stalledReader is the end of a body that never arrives.
type stalledReader struct {
	stop    <-chan struct{}
	reached func()
}

func (n *stalledReader) Read([]byte) (int, error) {
	n.reached()
	<-n.stop
	return 0, errors.New("the test is over")
}

// serveMeanwhile repeatedly logs in, checks and logs out. Each request must succeed on the first attempt.
func serveMeanwhile(t *testing.T, client *http.Client, address string) {
	t.Helper()
	try := func(want int, r request) httpResponse {
		t.Helper()
		q, err := r.http(address)
		if err != nil {
			t.Fatal(err)
		}
		q.URL.Scheme = "https"
		started := time.Now()
		response, err := client.Do(q)
		if err != nil {
			t.Fatalf("%s %s after %v: %v", r.method, r.path, time.Since(started), err)
		}
		defer response.Body.Close()
		a := httpResponse{status: response.StatusCode}
		if a.text, err = io.ReadAll(response.Body); err != nil {
			t.Fatal(err)
		}
		if a.status != want {
			t.Fatalf("%s %s: status %d, want %d: %s", r.method, r.path, a.status, want, a.text)
		}
		if len(a.text) > 0 {
			if err := json.Unmarshal(a.text, &a.body); err != nil {
				t.Fatal(err)
			}
		}
		return a
	}
	for range 20 {
		key := try(http.StatusCreated, logIn(adminName, adminPassword)).body.Key
		try(http.StatusOK, check(key))
		try(http.StatusNoContent, logOut(key))
	}
}

// peakMemory returns a process's peak resident memory in bytes.
func peakMemory(t *testing.T, pid int) int {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		if value, found := bytes.CutPrefix(line, []byte("VmHWM:")); found {
			kib, err := strconv.Atoi(strings.TrimSuffix(strings.TrimSpace(string(value)), " kB"))
			if err != nil {
				t.Fatal(err)
			}
			return kib << 10
		}
	}
	t.Fatal("/proc has no VmHWM")
	return 0
}
