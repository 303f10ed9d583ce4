//go:build integration

package e2e_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/api/idp/idptest"
	"github.com/hydrastore/hydrastore/internal/testutil"
)

// giteaConfig has the settings of docs/protect-a-site.md, and those that let Gitea run in a test.
const giteaConfig = `I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
%s
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = %s
ROOT_URL = %s/
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 60000
[security]
INSTALL_LOCK = true
[oauth2]
ENABLED = false
[cron.update_checker]
ENABLED = false
[log]
LEVEL = warn
`

// documentedSettings returns the block of docs/protect-a-site.md that begins with a comment that names the program.
func documentedSettings(t *testing.T, program string) string {
	t.Helper()
	_, rest, found := strings.Cut(mustReadText(t, "../docs/protect-a-site.md"), "```ini\n# "+program+"\n")
	if !found {
		t.Fatalf("the guide has no settings for %s", program)
	}
	settings, _, _ := strings.Cut(rest, "```")
	return settings
}

func startSiteProcess(t *testing.T, program, config string, args ...string) {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "site.ini")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	startProcess(t, dir, filepath.Base(program), environment("HOME="+dir, "GITEA_WORK_DIR="+dir),
		testutil.RequireProgram(t, program), append(args, "--config", file)...)
}

// startGitea returns the origin of Gitea behind nginx.
func startGitea(t *testing.T, c *cluster) string {
	t.Helper()
	address := testutil.ReserveAddress(t)
	l, _ := launchProxy(t, c, proxies()[0], address)
	_, port, _ := strings.Cut(address, ":")
	origin := "http://" + l.address
	config := fmt.Sprintf(giteaConfig, documentedSettings(t, "Gitea"), port, origin)
	startSiteProcess(t, testutil.ToolPath("gitea", "bin", "gitea"), config, "web")
	return origin
}

// startRadicale returns the origin of Radicale behind nginx, which serves it as a wildcard site.
func startRadicale(t *testing.T, c *cluster) string {
	t.Helper()
	address, nginx := testutil.ReserveAddress(t), proxies()[0]
	nginx.file = "nginx.conf"
	nginx.rewrite = func(t *testing.T, shipped string) string {
		t.Helper()
		return mustReplace(t, shipped, "server_name localhost;", `server_name ~^(?<hydrastore_site>[a-z]+\.localhost)$;`)
	}
	l, _ := launchProxy(t, c, nginx, address)
	config := documentedSettings(t, "Radicale") +
		"[server]\nhosts = " + address + "\n[storage]\nfilesystem_folder = data\n"
	startSiteProcess(t, testutil.ToolPath("radicale", "venv", "bin", "radicale"), config)
	return "http://calendar." + l.address
}

// siteClient reaches the hosts below localhost. With a cookie jar, it is a browser.
type siteClient struct {
	*testing.T
	http.Client
}

func newSiteClient(t *testing.T) *siteClient {
	t.Helper()
	transport := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, _ := strings.Cut(address, ":")
		return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+port)
	}}
	t.Cleanup(transport.CloseIdleConnections)
	return &siteClient{t, http.Client{Transport: transport, Timeout: 2 * waitTimeout}}
}

// newSiteBrowser returns a browser whose user is logged in at the provider.
func newSiteBrowser(t *testing.T, p *idptest.Provider) *siteClient {
	t.Helper()
	b := newSiteClient(t)
	b.Jar, _ = cookiejar.New(nil) // it never fails
	b.CheckRedirect = func(r *http.Request, via []*http.Request) (err error) {
		if len(via) > 10 {
			return http.ErrUseLastResponse
		}
		switch to := r.URL.String(); {
		case strings.HasPrefix(to, p.URL+"/authorize"):
			r.URL, err = url.Parse(p.Authorize(r.URL.Query()))
		case strings.HasPrefix(to, p.URL+"/logout"):
			r.URL, err = url.Parse(r.URL.Query().Get("post_logout_redirect_uri"))
		}
		return err
	}
	return b
}

func (s *siteClient) send(method, address, body string) (status int, text string, err error) {
	r, err := http.NewRequestWithContext(s.Context(), method, address, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	if s.Jar != nil {
		r.Header.Set("Sec-Fetch-Mode", "navigate")
		r.Header.Set("Sec-Fetch-Site", "same-origin")
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	response, err := s.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	return response.StatusCode, string(content), err
}

func (s *siteClient) want(method, address, body string, wantStatus int, wantText string) string {
	s.Helper()
	status, text, err := s.send(method, address, body)
	if err != nil || status != wantStatus || !strings.Contains(text, wantText) {
		s.Fatalf("%s: got %d %.500s, %v; want %d and %q", method, status, text, err, wantStatus, wantText)
	}
	return text
}

// logIn opens a site, which sends the browser through the provider. It waits until the site has started.
func (s *siteClient) logIn(origin string) {
	s.Helper()
	testutil.Eventually(s.T, origin, func() error {
		status, text, err := s.send(http.MethodGet, origin+"/", "")
		if err == nil && status != http.StatusOK {
			err = fmt.Errorf("status %d: %.300s", status, text)
		}
		return err
	})
}

// createSiteKey returns the origin with the credentials of a new key.
func (s *siteClient) createSiteKey(origin string) string {
	s.Helper()
	page := s.want(http.MethodPost, origin+"/.hydrastore/devices", "label=laptop", http.StatusOK, "Your new key")
	return strings.Replace(origin, "//", "//someone:"+siteKeyPattern.FindString(page)+"@", 1)
}

func gitClone(t *testing.T, address string) (output string, err error) {
	t.Helper()
	dir := t.TempDir()
	clone := exec.CommandContext(t.Context(), testutil.RequireProgram(t, "git"), "clone", address, dir)
	clone.Env = environment("GIT_TERMINAL_PROMPT=0", "GIT_CONFIG_NOSYSTEM=1")
	text, err := clone.CombinedOutput()
	if err == nil {
		_, err = os.Stat(filepath.Join(dir, "README.md"))
	}
	return string(text), err
}

// Users of a provider take turns in one browser at Gitea and Radicale, and then use site keys.
func TestRealSites_ProviderUsersAndSiteKeys(t *testing.T) {
	testutil.RequireExternal(t, nil)
	t.Parallel()
	p := idptest.Start(t)
	c := startCluster(t, 1, func(i int, settings fields) {
		withProvider(t, p.URL)(i, settings)
		delete(settings["oidc"].(fields), "revalidation_interval") // the provider has one user at a time
		settings["api"].(fields)["pages"] = fields{"login_provider": "corp"}
	})
	gitea, radicale := startGitea(t, c), startRadicale(t, c)
	b, program := newSiteBrowser(t, p), newSiteClient(t)
	switchUser := func(name, fullName string) {
		t.Helper()
		p.Change(func(b *idptest.Behaviour) {
			b.Claims["sub"], b.Claims["preferred_username"] = "subject of "+name, name
			b.Claims["name"], b.Claims["email"] = fullName, strings.ToLower(fullName[:3])+"@example.org"
		})
		b.logIn(gitea)
		b.logIn(radicale)
	}
	logOut := func() {
		t.Helper()
		for _, origin := range []string{gitea, radicale} {
			b.want(http.MethodPost, origin+"/.hydrastore/logout", "", http.StatusOK, "")
		}
	}
	const calendar, repository = "/corp.ann/work/", "/corp.ann/plans"

	switchUser("ann", "Ann Müller")
	page := b.want(http.MethodGet, gitea+"/user/settings", "", http.StatusOK, `value="Ann Müller"`)
	token := regexp.MustCompile(`csrfToken: '([^']*)`).FindStringSubmatch(page)[1]
	b.want(http.MethodGet, gitea+"/user/settings/account", "", http.StatusOK, "ann@example.org")
	b.want(http.MethodPost, gitea+"/repo/create",
		"uid=1&repo_name=plans&private=on&auto_init=on&readme=Default&_csrf="+token, http.StatusOK, "Initial commit")
	annAtGitea, annAtRadicale := b.createSiteKey(gitea), b.createSiteKey(radicale)
	program.want("MKCALENDAR", annAtRadicale+calendar, "", http.StatusCreated, "")
	logOut()

	switchUser("bob", "Bob Lee")
	b.want(http.MethodGet, gitea+"/", "", http.StatusOK, "Signed in as <strong>corp.bob</strong>")
	b.want(http.MethodGet, gitea+repository, "", http.StatusNotFound, "")
	b.want("PROPFIND", radicale+"/corp.bob/", "", http.StatusMultiStatus, "/corp.bob/")
	b.want("PROPFIND", radicale+calendar, "", http.StatusForbidden, "")
	bobAtGitea := b.createSiteKey(gitea)
	logOut()

	switchUser("carl@example.org", "Carl Ott") // Gitea rejects this name, and must not fall back to its cookie
	b.want(http.MethodGet, gitea+"/user/settings", "", http.StatusOK, `action="/user/login"`)

	if output, err := gitClone(t, annAtGitea+repository); err != nil {
		t.Errorf("git clone: %v: %s", err, output)
	}
	if output, err := gitClone(t, bobAtGitea+repository); err == nil || !strings.Contains(output, "not found") {
		t.Errorf("git clone of another user's repository: %v: %s", err, output)
	}
	program.want("PROPFIND", annAtRadicale+calendar, "", http.StatusMultiStatus, "calendar")
	program.want("PROPFIND", strings.Replace(annAtRadicale, "@calendar.", "@other.", 1), "", http.StatusUnauthorized, "")

	c.must(0, http.StatusOK, request{
		method: http.MethodPatch, path: "/v1/users/corp.ann", key: c.admin(), body: fields{"disabled": true},
	})
	program.want("PROPFIND", annAtRadicale+calendar, "", http.StatusUnauthorized, "")
	output, err := gitClone(t, annAtGitea+repository)
	if err == nil || !strings.Contains(output, "Authentication failed") {
		t.Errorf("git clone by a disabled user: %v: %s", err, output)
	}
}
