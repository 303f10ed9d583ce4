//go:build integration

package e2e_test

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

var pictures = flag.Bool("pictures", false, "write the pictures that docs/ has")

// browser is a headless Chromium.
type browser struct {
	t      *testing.T
	ctx    context.Context
	window bool // screenshot the viewport, not the full page
}

func startBrowser(t *testing.T, more ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(testutil.RequireProgram(t, "chromium")), chromedp.NoSandbox, // required for root in a container
		chromedp.UserAgent("Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 "+
			"Safari/537.36")) // appears on the pages and in screenshots
	ctx, stop := context.WithTimeout(t.Context(), 5*waitTimeout) // for all steps of the test together
	t.Cleanup(stop)
	ctx, stop = chromedp.NewExecAllocator(ctx, append(options, more...)...)
	t.Cleanup(stop)
	ctx, stop = chromedp.NewContext(ctx)
	t.Cleanup(stop)
	return &browser{t: t, ctx: ctx}
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		shown, _ := chromedp.Run(b.ctx, chromedp.Text(chromedp.CSS("body")))
		b.t.Fatalf("%v; the browser shows %q", err, shown)
	}
}

// setValue fills in a field. It retries, because Chromium discards the IDs of nodes when a page finishes loading.
func (b *browser) setValue(selector, text string) {
	b.t.Helper()
	testutil.Eventually(b.t, "a value in "+selector, func() error {
		ctx, stop := context.WithTimeout(b.ctx, 5*time.Second)
		defer stop()
		return chromedp.Do(ctx, chromedp.SetValue(chromedp.CSS(selector), text))
	})
}

// wantPage waits until the browser shows the page at address and its text contains part.
func (b *browser) wantPage(address, part string) {
	b.t.Helper()
	testutil.Eventually(b.t, address, func() error {
		// A query may hang while the browser is leaving a page.
		ctx, stop := context.WithTimeout(b.ctx, 5*time.Second)
		defer stop()
		at, err := chromedp.Run(ctx, chromedp.Location())
		if err != nil {
			return err
		}
		shown, err := chromedp.Run(ctx, chromedp.Text(chromedp.CSS("body")))
		if err == nil && (at != address || !strings.Contains(shown, part)) {
			err = fmt.Errorf("%s shows %q, want %s with %q", at, shown, address, part)
		}
		return err
	})
}

// logIn fills in and submits the login form.
func (b *browser) logIn(user, password string) {
	b.t.Helper()
	b.do(
		chromedp.SendKeys(chromedp.CSS("#user"), user), chromedp.SendKeys(chromedp.CSS("#password"), password),
		chromedp.Click(chromedp.CSS("button")),
	)
}

// Behind Debian's proxies, users reach the requested page and fragment after login, and the login page on the first
// click after a logout elsewhere.
func TestPages_BrowserLogin(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, withCookie)
	admin, behind := c.admin(), site(t)
	for _, p := range proxies()[:3] {
		user := "ann-" + p.name
		c.must(0, http.StatusCreated, newUser(admin, user, servicePassword, "user"))
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			host := "http://" + startProxy(t, c, p, behind).address
			b := startBrowser(t)
			const page, login = "/secret?a=b#/panel/7", loginPage + "?return_to=%2Fsecret%3Fa%3Db#/panel/7"
			b.do(chromedp.Navigate(host + page))
			b.wantPage(host+login, "Log in")
			b.logIn(user, "wrong")
			b.wantPage(host+login, "The name or password is incorrect.")
			b.do(chromedp.SendKeys(chromedp.CSS("#password"), servicePassword), chromedp.Click(chromedp.CSS("button")))
			b.wantPage(host+page, `users ["`+user+`"]`)
			c.must(1, http.StatusOK, request{method: http.MethodDelete, path: "/v1/users/" + user + "/sessions", key: admin})
			b.do(chromedp.Navigate(host + "/other"))
			b.wantPage(host+loginPage+"?return_to=%2Fother", "Log in")
		})
	}
}

// All text is readable on phone and desktop screens, in light and dark mode.
func TestPages_Readable(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, withCookie)
	c.must(0, http.StatusCreated, newUser(c.admin(), "ann", servicePassword, "user"))
	for _, from := range []struct{ agent, address string }{
		{"Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.5 " +
			"Mobile/15E148 Safari/604.1", "198.51.100.7"},
		{"Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:140.0) Gecko/20100101 Firefox/140.0", "203.0.113.20"},
	} {
		r := logIn("ann", servicePassword)
		r.headers = map[string]string{"User-Agent": from.agent, "X-Forwarded-For": from.address}
		c.must(0, http.StatusCreated, r)
	}
	b, host := startBrowser(t), "http://"+c.nodes[0].api
	b.do(chromedp.Navigate(host + "/.hydrastore/devices"))
	b.wantReadable("pages-login")
	b.logIn("ann", "wrong")
	b.wantPage(host+loginPage+"?return_to=%2F.hydrastore%2Fdevices", "is incorrect")
	b.wantReadable("pages-wrong")
	b.do(chromedp.SendKeys(chromedp.CSS("#password"), servicePassword), chromedp.Click(chromedp.CSS("button")))
	b.wantPage(host+"/.hydrastore/devices", "Safari on iPhone")
	b.wantReadable("pages-devices")
	b.do(chromedp.Navigate(host + "/.hydrastore/forbidden?return_to=/"))
	b.wantReadable("pages-forbidden")
	b.do(chromedp.Navigate(host + "/.hydrastore/logout"))
	b.wantReadable("pages-logout")
}

// readabilityScript lists elements that overflow the window, and text with less contrast than WCAG 2.2 requires
// (1.4.3).
const readabilityScript = `(() => {
	const channels = (color) => (color.match(/[\d.]+/g) || []).map(Number)
	const light = (color) => channels(color).slice(0, 3).map((c) => c / 255)
		.map((c) => c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4)
		.reduce((sum, c, i) => sum + c * [0.2126, 0.7152, 0.0722][i], 0)
	const behind = (e) => {
		for (; e; e = e.parentElement) {
			const color = getComputedStyle(e).backgroundColor
			if (channels(color)[3] !== 0) return color
		}
		return "rgb(255, 255, 255)"
	}
	const found = []
	if (document.documentElement.scrollWidth > innerWidth) {
		const widest = [...document.body.querySelectorAll("*")].reduce((a, b) =>
			b.getBoundingClientRect().right >= a.getBoundingClientRect().right ? b : a)
		found.push("the page is too wide: " + widest.outerHTML.slice(0, 200))
	}
	for (const e of document.body.querySelectorAll("*")) {
		if (![...e.childNodes].some((n) => n.nodeType === 3 && n.data.trim()) && e.tagName !== "INPUT") continue
		const [a, b] = [light(getComputedStyle(e).color), light(behind(e))]
		const contrast = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05)
		if (contrast < 4.5) found.push(e.tagName + " " + e.textContent.trim() + ": contrast " + contrast.toFixed(1))
	}
	return found.join("; ")
})()`

// wantReadable checks the current page at all screen sizes.
func (b *browser) wantReadable(name string) {
	b.t.Helper()
	for _, scheme := range []string{"light", "dark"} {
		feature := emulation.MediaFeature{Name: "prefers-color-scheme", Value: scheme}
		if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia,
			emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{&feature}}); err != nil {
			b.t.Fatal(err)
		}
		for screen, width := range map[string]int64{"small": 320, "phone": 390, "desk": 1280} {
			b.do(chromedp.EmulateViewport(width, 640))
			bad, err := chromedp.Run(b.ctx, chromedp.Evaluate[string](readabilityScript))
			if err != nil || bad != "" {
				b.t.Errorf("%s, %s, %s: %s %v", name, screen, scheme, bad, err)
			}
			b.screenshot(fmt.Sprintf("../docs/images/%s-%s-%s.png", name, screen, scheme))
		}
	}
}

// screenshot writes a picture for the documentation.
func (b *browser) screenshot(path string) {
	b.t.Helper()
	if _, err := os.Stat(path); err != nil || !*pictures {
		return
	}
	take := chromedp.FullScreenshot(100)
	if b.window {
		take = chromedp.CaptureScreenshot()
	}
	image, err := chromedp.Run(b.ctx, take)
	if err == nil {
		err = os.WriteFile(path, image, 0o644)
	}
	if err != nil {
		b.t.Error(err)
	}
}

// One login opens three sites on two domains, a group keeps the user out of a fourth, and one logout ends all of them.
// Each proxy spreads the requests over three nodes.
func TestPages_SingleSignOn(t *testing.T) {
	t.Parallel()
	testutil.RequireProgram(t, "chromium")
	origin := func(host string) string { return "http://" + host + ".localhost" } // browsers treat these as secure
	loginHost := origin("login.one")
	sites := []string{origin("wiki.one"), origin("mail.one"), origin("shop.two"), origin("payroll.two")}
	c := startCluster(t, 3, func(i int, settings fields) {
		withCookie(i, settings)
		settings["api"].(fields)["pages"] = fields{"login_host": loginHost, "sites": sites}
	})
	c.must(0, http.StatusCreated, newUser(c.admin(), "ann", servicePassword, "user"))
	for _, p := range proxies() {
		switch p.name {
		case "nginx":
			p.file, p.rewrite = "nginx.conf", func(t *testing.T, shipped string) string {
				t.Helper()
				block := shipped[strings.Index(shipped, "    server {"):strings.LastIndex(shipped, "}")]
				blocks := block
				for _, origin := range append([]string{loginHost}, sites...) {
					blocks += mustReplace(t, block, "server_name localhost", "server_name "+strings.TrimPrefix(origin, "http://"))
				}
				return mustReplace(t, shipped, block, blocks)
			}
		case "caddy":
			p.file, p.rewrite = "Caddyfile", func(t *testing.T, shipped string) string {
				t.Helper()
				return mustReplace(t, shipped, "http://localhost:8080,", "http://*.*.localhost:8080, http://localhost:8080,")
			}
		case "traefik":
			p.file, p.rewrite = "traefik-site.yaml", func(t *testing.T, shipped string) string {
				t.Helper()
				return mustReplace(t, shipped, "Host(`{{$site}}`)", "HostRegexp(`localhost$`)")
			}
		case "haproxy", "envoy":
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			_, port, _ := strings.Cut(startProxy(t, c, p, site(t)).address, ":")
			b := startBrowser(t, chromedp.Flag("host-resolver-rules", "MAP *.localhost 127.0.0.1:"+port))
			wantSingleSignOn(t, b, loginHost, sites[:3], sites[3]+"/admin-example/")
		})
	}
}

// wantSingleSignOn logs ann in and out. The page at restricted requires a group that she lacks.
func wantSingleSignOn(t *testing.T, b *browser, loginHost string, sites []string, restricted string) {
	t.Helper()
	wantLoginForm := func(site string) {
		t.Helper()
		b.do(chromedp.Navigate(site+"/secret?a=b"), chromedp.WaitVisible(chromedp.CSS("#password")))
		if at, err := chromedp.Run(b.ctx, chromedp.Location()); err != nil || !strings.HasPrefix(at, loginHost+loginPage) {
			t.Fatalf("%s led to %s, %v; want the login host", site, at, err)
		}
	}
	wantLoginForm(sites[2])
	b.logIn("ann", servicePassword)
	b.wantPage(sites[2]+"/secret?a=b", `users ["ann"]`)
	for _, site := range sites {
		b.do(chromedp.Navigate(site + "/secret?a=b"))
		b.wantPage(site+"/secret?a=b", `users ["ann"]`)
		if shown, err := chromedp.Run(b.ctx, chromedp.Text(chromedp.CSS("body"))); err != nil ||
			strings.Contains(shown, "__Host-") {
			t.Errorf("%s received a cookie of Hydrastore: %s, %v", site, shown, err)
		}
	}
	b.do(chromedp.Navigate(restricted))
	b.wantPage(strings.TrimSuffix(restricted, "/admin-example/")+"/.hydrastore/forbidden?return_to=%2Fadmin-example%2F",
		"Access denied")
	b.wantReadable("pages-login-host-forbidden")
	b.do(chromedp.Navigate(sites[0] + "/.hydrastore/devices"))
	b.wantPage(loginHost+"/.hydrastore/devices", "This device")
	b.wantReadable("pages-login-host-devices")

	b.do(chromedp.Navigate(sites[1]+"/.hydrastore/logout"), chromedp.Click(chromedp.CSS("button")))
	b.wantPage(sites[1]+"/.hydrastore/logout", "You are logged out")
	for _, site := range sites {
		wantLoginForm(site)
	}
	wantLoginForm(restricted)
	b.do(chromedp.Navigate(sites[0] + "/.hydrastore/redeem?code=used"))
	b.wantPage(sites[0]+"/.hydrastore/redeem?code=used", "This login has expired")
	b.wantReadable("pages-handoff-failed")
}
