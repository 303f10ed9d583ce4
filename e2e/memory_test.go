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
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

const (
	memoryLimit      = 768 << 20 // of a small node
	unfinishedLogins = 900
	unfinishedInOne  = 250 // on one HTTP/2 connection, as far as the node lets it have them
)

// TestUnfinishedBodies: a node with 768 MiB serves log-ins and checks while strangers send it 900 log-ins that never
// end, and 250 more over HTTP/2. The kernel tells the most memory that the process has had (VmHWM); there is no limit
// on it, so that a test that fails shows by how much.
func TestUnfinishedBodies(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("the peak of a process's memory is read from Linux's /proc")
	}
	if testutil.RaceBinary() {
		t.Skip("the race detector takes several times the memory that is judged here")
	}
	s, client := startWithTLS(t)
	stop := make(chan struct{})
	var strangers sync.WaitGroup
	defer strangers.Wait()
	defer close(stop)
	// What nodes took before they had a limit for strangers, and what they take now.
	for _, size := range []int{1<<20 - 1, 16<<10 - 1} {
		sendUnfinished(t, &strangers, stop, tlsClient(client, false), s.api, unfinishedLogins, size)
		serveMeanwhile(t, client, s.api)
		sendUnfinished(t, &strangers, stop, tlsClient(client, true), s.api, unfinishedInOne, size)
		serveMeanwhile(t, client, s.api)
		peak := peakMemory(t, s.cmd.Process.Pid)
		t.Logf("%d + %d log-ins of %d bytes that do not end: the node has had at most %d MiB",
			unfinishedLogins, unfinishedInOne, size, peak>>20)
		if peak > memoryLimit {
			t.Fatalf("the node has had %d MiB of memory, more than %d", peak>>20, memoryLimit>>20)
		}
	}
}

// startWithTLS starts one node whose API speaks TLS, so HTTP/2 too, and returns a client that trusts it.
func startWithTLS(t *testing.T) (*server, *http.Client) {
	t.Helper()
	lender := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	t.Cleanup(lender.Close)
	private, err := x509.MarshalPKCS8PrivateKey(lender.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{t: t, dir: shortDir(t)}
	certificate, key := filepath.Join(c.dir, "api.pem"), filepath.Join(c.dir, "api.key")
	for file, block := range map[string]*pem.Block{
		certificate: {Type: "CERTIFICATE", Bytes: lender.Certificate().Raw},
		key:         {Type: "PRIVATE KEY", Bytes: private},
	} {
		if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.changes = func(_ int, settings fields) {
		defaultHashing(settings)
		settings["api"].(fields)["tls"] = fields{"cert_file": certificate, "key_file": key}
	}
	s := c.place()
	c.configure(0, nil, 1)
	s.start()
	client := lender.Client()
	testutil.Eventually(t, "the node to be ready", func() error {
		response, err := client.Get("https://" + s.api + "/readyz")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("it answers %s", response.Status)
		}
		return nil
	})
	return s, client
}

// tlsClient is a client with connections of its own: one for each request, or few with many.
func tlsClient(like *http.Client, multiplexed bool) *http.Client {
	trust := like.Transport.(*http.Transport).TLSClientConfig.RootCAs
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trust}, ForceAttemptHTTP2: multiplexed}
	return &http.Client{Transport: transport}
}

// sendUnfinished begins n log-ins without a key and sends all of their bodies but the end. It returns when each has
// either been refused or sent that much; they stay open until stop is closed.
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
			ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
			defer cancel()
			most := io.LimitReader(letters{}, int64(size-100))
			body := io.MultiReader(strings.NewReader(`{"user":"ada","password":"`), most, &never{stop: stop, reached: done})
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

// letters are endless.
type letters struct{}

func (letters) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'x'
	}
	return len(p), nil
}

// never is the rest of a body that does not come.
type never struct {
	stop    <-chan struct{}
	reached func()
}

func (n *never) Read([]byte) (int, error) {
	n.reached()
	<-n.stop
	return 0, errors.New("the test is over")
}

// serveMeanwhile logs in, checks and logs out again and again. Each must succeed at once.
func serveMeanwhile(t *testing.T, client *http.Client, address string) {
	t.Helper()
	ask := func(want int, r request) answer {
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
		a := answer{status: response.StatusCode}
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
		key := ask(http.StatusCreated, logIn(adminName, adminPassword)).body.Key
		ask(http.StatusOK, check(key))
		ask(http.StatusNoContent, logOut(key))
	}
}

// peakMemory is the most memory that a process has had at once, in bytes.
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
