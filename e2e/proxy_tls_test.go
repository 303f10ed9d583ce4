//go:build integration

package e2e_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// codeBlocks returns the code blocks of a page that are in the given language, without their indentation.
func codeBlocks(t *testing.T, page, language string) (blocks []string) {
	t.Helper()
	for _, rest := range strings.Split(mustReadText(t, page), "```"+language+"\n")[1:] {
		block, _, _ := strings.Cut(rest, "```")
		indentation := block[strings.LastIndex(block, "\n")+1:]
		blocks = append(blocks, strings.ReplaceAll("\n"+block, "\n"+indentation, "\n")[1:])
	}
	return blocks
}

// withDocumentedTLS applies the diff that docs/tls.md has for a file, if any, to the file's text.
func withDocumentedTLS(t *testing.T, file, text, caFile string) string {
	t.Helper()
	for _, block := range codeBlocks(t, "../docs/tls.md", "diff") {
		diff, found := strings.CutPrefix(block, "--- "+file+"\n")
		if !found {
			continue
		}
		for hunk := range strings.SplitSeq(diff, "@@\n") {
			before, after := "\n", "\n"
			for line := range strings.Lines(hunk) {
				if line[0] != '+' {
					before += line[1:]
				}
				if line[0] != '-' {
					after += line[1:]
				}
			}
			text = mustReplace(t, text, before, after)
		}
	}
	return strings.ReplaceAll(text, "/etc/ssl/hydrastore-ca.pem", caFile)
}

// balancerWithTLS returns deploy/haproxy.cfg with the changes of docs/tls.md, and the CA of HAProxy's own certificate.
func balancerWithTLS(t *testing.T, caFile string) (config string, roots *x509.CertPool) {
	t.Helper()
	certFile, keyFile, roots := testutil.LoopbackCert(t)
	testutil.WriteFile(t, slices.Concat(testutil.ReadFile(t, certFile), testutil.ReadFile(t, keyFile)), certFile)
	config = withDocumentedTLS(t, "deploy/haproxy.cfg", mustReadText(t, "../deploy/haproxy.cfg"), caFile)
	return mustReplace(t, config, "/etc/haproxy/site.pem alpn", certFile+" alpn"), roots
}

// startInstallGuideCluster forms a cluster with the certificate commands and the configuration of docs/install.md,
// changing only directories and addresses. The operator trusts its CA, which is ca.pem in the cluster's directory.
func startInstallGuideCluster(t *testing.T) (*cluster, *operator) {
	t.Helper()
	const guide = "../docs/install.md"
	c := &cluster{t: t, dir: shortDir(t)}
	commands := codeBlocks(t, guide, "sh")
	i := slices.IndexFunc(commands, func(block string) bool { return strings.Contains(block, "hydrastore cert ca") })
	shell := exec.CommandContext(t.Context(), "bash", "-ec", `umask 077; hydrastore() { "$0" "$@"; }; `+commands[i],
		mustBinary(t))
	shell.Dir, shell.Env = c.dir, environment()
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	changes := []string{"/etc/hydrastore", c.dir, "10.0.0.10", "127.0.0.1"}
	for i := range 3 {
		changes = append(changes, fmt.Sprintf("node%d.example:8701", i+1), c.allocateNode().peer)
	}
	for i, s := range c.nodes {
		own := []string{
			"advertise: node1.example:8701", "advertise: " + s.peer, "/var/lib/hydrastore", s.dir,
			":8700", s.api, ":8701", s.peer, ":8702", s.gossip, ":8703", s.redis,
		}
		text := strings.NewReplacer(append(own, changes...)...).Replace(codeBlocks(t, guide, "yaml")[0])
		testutil.WriteFile(t, []byte(strings.ReplaceAll(text, "/node1.", fmt.Sprintf("/node%d.", i+1))), s.config)
		s.environ = append(s.environ, "HYDRASTORE_NODE_NAME="+s.name, // in place of the guide's node1
			"HYDRASTORE_CLUSTER_HEARTBEAT_TIMEOUT=2s", "HYDRASTORE_LIMITS_REQUEST_TIMEOUT=20s") // for a busy machine
		s.start()
	}
	o := &operator{t: t, dir: c.dir, environ: []string{"HYDRASTORE_CA_FILE=" + filepath.Join(c.dir, "ca.pem")}}
	for _, s := range c.nodes {
		c.awaitReadyOverTLS(o, s)
	}
	return c, o
}

// The cluster of the install guide works through every shipped proxy file, after the changes of docs/tls.md.
func TestTLS_InstallGuideThroughProxies(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	c, o := startInstallGuideCluster(t)
	caFile, behind := filepath.Join(c.dir, "ca.pem"), site(t)
	socket := " --socket " + filepath.Join(c.nodes[0].dir, "operator.sock")
	o.environ = append(o.environ, "HYDRASTORE_NEW_PASSWORD="+servicePassword)
	o.runLine(0, "user add łukasz"+socket, "")
	application := strings.TrimSpace(o.runLine(0, "app add shop"+socket, ""))
	for _, p := range append(proxies(), proxyVariants()[0]) {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			p.caFile = caFile
			l := startProxy(t, c, p, behind)
			testutil.Eventually(t, "the first check", func() error {
				_, err := l.expect(http.StatusUnauthorized, script("/"))
				return err
			})
			wantLoginPage(t, l, "")
			cookie := wantLogin(t, l)
			wantKnown(t, l, cookie)
			wantApplicationTraffic(t, l, cookie)
		})
	}
	t.Run("load balancer", func(t *testing.T) {
		t.Parallel()
		config, roots := balancerWithTLS(t, caFile)
		api, redis, _ := launchBalancer(t, c, config)
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
		defer client.CloseIdleConnections()
		testutil.Eventually(t, "the console", func() error {
			response, err := client.Get("https://" + api + "/console")
			if err == nil && response.Body.Close() == nil && response.StatusCode != http.StatusOK {
				return fmt.Errorf("status %d", response.StatusCode)
			}
			return err
		})
		wantRedisOverTLS(t, application, redis, caFile)
	})
}

// wantRedisOverTLS writes a key at address, with the scheme and the credentials of an application's URL.
func wantRedisOverTLS(t *testing.T, url, address, caFile string) {
	t.Helper()
	options, err := goredis.ParseURL(url)
	if err != nil || options.TLSConfig == nil {
		t.Fatalf("the application has no rediss:// URL: %v", err)
	}
	options.Addr, options.TLSConfig = address, &tls.Config{ServerName: sharedName, RootCAs: x509.NewCertPool()}
	options.TLSConfig.RootCAs.AppendCertsFromPEM(testutil.ReadFile(t, caFile))
	client := goredis.NewClient(options)
	defer client.Close()
	testutil.Eventually(t, "a write", func() error { return client.Set(t.Context(), "k", "v", 0).Err() })
}

// startImpostor starts an HTTPS server that no request may reach. rejected reports whether a client has connected and
// disconnected.
func startImpostor(t *testing.T, ca *testutil.CA, name string) (node *server, rejected *atomic.Bool) {
	t.Helper()
	files, err := ca.Issue(t.TempDir(), name, time.Now().Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("%s reached a server with an invalid certificate for %s", r.URL.Path, name)
	}))
	rejected = &atomic.Bool{}
	s.TLS, s.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{certificate}}, log.New(io.Discard, "", 0)
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			rejected.Store(true)
		}
	}
	s.StartTLS()
	t.Cleanup(s.Close)
	return &server{api: s.Listener.Addr().String(), redis: testutil.ReserveAddress(t)}, rejected
}

// After the changes of docs/tls.md, no proxy accepts a certificate from another CA, or one for another name.
func TestTLS_ProxiesVerifyCertificates(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	ca, caFile := testutil.NewCA(), filepath.Join(t.TempDir(), "ca.pem")
	testutil.WriteFile(t, ca.PEM(), caFile)
	impostors := func(t *testing.T) (c *cluster, bothRejected func() bool) {
		otherCA, first := startImpostor(t, testutil.NewCA(), sharedName)
		otherName, second := startImpostor(t, ca, "other.example")
		return &cluster{nodes: []*server{otherCA, otherName}}, func() bool { return first.Load() && second.Load() }
	}
	for _, p := range proxies() {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			c, bothRejected := impostors(t)
			p.caFile = caFile
			l, _ := launchProxy(t, c, p, site(t))
			testutil.Eventually(t, "both servers to be rejected", func() bool {
				if p.name == "nginx" { // the others connect for their health checks
					_, _ = l.do(script("/"))
					_, _ = l.do(script(loginPage))
				}
				return bothRejected()
			})
		})
	}
	t.Run("load balancer", func(t *testing.T) {
		t.Parallel()
		c, bothRejected := impostors(t)
		config, _ := balancerWithTLS(t, caFile)
		launchBalancer(t, c, config)
		testutil.Eventually(t, "both servers to be rejected", bothRejected)
	})
}
