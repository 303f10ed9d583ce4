//go:build integration

package e2e_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/net/html"
)

// formBrowser is a device of the provider's user. It follows redirects and submits forms, but runs no scripts.
type formBrowser struct {
	*siteClient
	run           *providerRun
	authorization string // the header of callJSON; "" = none
	passwords     int    // how often a provider has asked for the password
}

// webPage is the response at the end of a chain of redirects.
type webPage struct {
	url    *url.URL
	status int
	header http.Header
	text   string
}

var invisibleHTML = regexp.MustCompile(`(?s)(<style.*?</style>|<script.*?</script>|<[^>]*>|\s)+`)

func (p webPage) String() string {
	return fmt.Sprintf("status %d at %.400s: %.600s", p.status, p.url, invisibleHTML.ReplaceAllString(p.text, " "))
}

func newFormBrowser(t *testing.T, run *providerRun) *formBrowser {
	t.Helper()
	b := &formBrowser{siteClient: newSiteClient(t), run: run}
	b.Jar, _ = cookiejar.New(nil) // it never fails
	return b
}

func (b *formBrowser) load(method, address string, header http.Header, body []byte) webPage {
	b.Helper()
	r, err := http.NewRequestWithContext(b.Context(), method, address, bytes.NewReader(body))
	if err != nil {
		b.Fatal(err)
	}
	r.Header = header
	if method != http.MethodGet {
		r.Header.Set("Origin", r.URL.Scheme+"://"+r.URL.Host)
	}
	response, err := b.Do(r)
	if err != nil {
		b.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		b.Fatal(err)
	}
	if next, found := strings.CutPrefix(response.Header.Get("Refresh"), "0; url="); found {
		return b.get(b.resolve(response.Request.URL, next))
	}
	return webPage{response.Request.URL, response.StatusCode, response.Header, string(text)}
}

func (b *formBrowser) resolve(base *url.URL, reference string) string {
	b.Helper()
	resolved, err := base.Parse(reference)
	if err != nil {
		b.Fatal(err)
	}
	return resolved.String()
}

func (b *formBrowser) get(address string) webPage {
	b.Helper()
	return b.load(http.MethodGet, address, http.Header{"Accept": {"text/html"}}, nil)
}

func (b *formBrowser) post(address string, form url.Values) webPage {
	b.Helper()
	header := http.Header{"Accept": {"text/html"}, "Content-Type": {"application/x-www-form-urlencoded"}}
	return b.load(http.MethodPost, address, header, []byte(form.Encode()))
}

// callJSON calls a provider's API, which must succeed. input and output may be nil.
func (b *formBrowser) callJSON(method, address string, input, output any) {
	b.Helper()
	header := http.Header{}
	if b.authorization != "" {
		header.Set("Authorization", b.authorization)
	}
	var body []byte
	if input != nil {
		header.Set("Content-Type", "application/json")
		body = []byte(jsonText(b.T, input))
	}
	response := b.load(method, address, header, body)
	if response.status >= http.StatusMultipleChoices {
		b.Fatalf("%s: got %s", method, response)
	}
	if output != nil {
		if err := json.Unmarshal([]byte(response.text), output); err != nil {
			b.Fatalf("%v: %s", err, response)
		}
	}
}

func jsonText(t *testing.T, value any) string {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func attributeOf(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

// submitForm submits the first form of a page that uses POST, with its hidden fields and the adapter's answers.
func (b *formBrowser) submitForm(page webPage) webPage {
	b.Helper()
	document, err := html.Parse(strings.NewReader(page.text))
	if err != nil {
		b.Fatal(err)
	}
	var form *html.Node
	values := url.Values{}
	for n := range document.Descendants() { // a button can be outside its form
		name := attributeOf(n, "name")
		if answer, found := b.run.answers[name]; found {
			values.Set(name, answer)
		}
		if form == nil && n.Data == "form" && strings.EqualFold(attributeOf(n, "method"), http.MethodPost) {
			form = n
		}
	}
	if form == nil {
		b.Fatalf("got no form, but %s", page)
	}
	for n := range form.Descendants() {
		name := attributeOf(n, "name")
		switch kind := attributeOf(n, "type"); {
		case kind == "password":
			b.passwords++
			values.Set(name, userPassword)
		case kind == "hidden" && !values.Has(name):
			values.Set(name, attributeOf(n, "value"))
		}
	}
	return b.post(b.resolve(page.url, attributeOf(form, "action")), values)
}

// passProvider answers the provider's pages until the browser is back at the site.
func (b *formBrowser) passProvider(page webPage) webPage {
	b.Helper()
	const maxPages = 5
	for range maxPages {
		switch {
		case strings.HasPrefix(page.url.String(), b.run.site):
			return page
		case b.run.interact != nil:
			page = b.run.interact(b, page)
		default:
			page = b.submitForm(page)
		}
	}
	b.Fatalf("the provider does not return to the site: %s", page)
	return page
}

func (b *formBrowser) logIn() *formBrowser {
	b.Helper()
	last := b.passProvider(b.post(b.run.site+oidcPath, nil))
	if !b.hasSession() {
		b.Fatalf("got no session, but %s", last)
	}
	return b
}

// isAskedForPassword logs in again, and reports whether that has needed the password.
func (b *formBrowser) isAskedForPassword() bool {
	b.Helper()
	before := b.passwords
	return b.logIn().passwords > before
}

func (b *formBrowser) check() webPage {
	b.Helper()
	return b.load(http.MethodGet, b.run.site+"/v1/forward-auth", http.Header{}, nil)
}

func (b *formBrowser) hasSession() bool {
	b.Helper()
	checked := b.check()
	if checked.status != http.StatusNoContent && checked.status != http.StatusUnauthorized {
		b.Fatalf("got %s", checked)
	}
	return checked.status == http.StatusNoContent
}
