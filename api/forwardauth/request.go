package forwardauth

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"unicode"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// AcceptPathPrefix lets next serve checks in the form of Envoy's path_prefix, where the original path and query follow
// Path. It converts them to the usual form. The client wrote the query and Envoy may pass its X-Forwarded headers, so
// the parameters are fixed and those headers are replaced.
func AcceptPathPrefix(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.RequestURI, Path+"/") {
			r.Header.Set("X-Forwarded-Uri", strings.TrimPrefix(r.RequestURI, Path))
			r.Header.Set("X-Forwarded-Host", r.Host)
			r.Header.Set("X-Forwarded-Method", r.Method)
			r.URL = &url.URL{Path: Path, RawQuery: "status=200&redirect=true"}
		}
		next.ServeHTTP(w, r)
	})
}

// allowsAnonymous reports whether a request whose check failed with code may reach a public page without a user.
func allowsAnonymous(r *http.Request, p apiv1.ForwardAuthParams, code session.Code) bool {
	return p.Optional && (code == session.CodeUnauthenticated || code == session.CodeReauthenticate) &&
		hasUnambiguousPath(r.Header.Get("X-Forwarded-Uri"))
}

// hasUnambiguousPath reports whether a proxy and a site agree on the directory that a URI is in. They may not for
// "/public/..;/secret", "/secret/../public/" or "//public/secret", because each normalizes paths in its own way.
func hasUnambiguousPath(uri string) bool {
	escaped, _, _ := strings.Cut(uri, "?")
	path, err := url.PathUnescape(escaped)
	if err != nil || !strings.HasPrefix(path, "/") {
		return false
	}
	hasEscapedSlash := strings.Count(path, "/") != strings.Count(escaped, "/")
	hasAmbiguousSegment := strings.Contains(path, "//") || strings.Contains(path, "/..") || strings.Contains(path, "/./")
	hasAmbiguousCharacter := strings.ContainsAny(path, `\%`) || strings.ContainsFunc(path, unicode.IsControl)
	return !hasEscapedSlash && !hasAmbiguousSegment && !hasAmbiguousCharacter
}

// isNavigation reports whether the client would display a page. Without Sec-Fetch-Mode, Accept distinguishes browsers
// from programs such as Git.
func isNavigation(r *http.Request) bool {
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" {
		return mode == "navigate"
	}
	if isWebDAVQuery(r) || !basicKey(r).IsZero() {
		return false
	}
	accept := r.Header.Get("Accept")
	return accept == "" || strings.Contains(accept, "text/html")
}

// isWebDAVQuery reports whether the request is one of those with which CalDAV and CardDAV clients begin.
func isWebDAVQuery(r *http.Request) bool {
	method := forwardedMethod(r)
	return method == "PROPFIND" || method == "REPORT"
}

func forwardedMethod(r *http.Request) string {
	return cmp.Or(r.Header.Get("X-Forwarded-Method"), r.Method)
}

// returnPath returns the page to show after the login, or "" if there is none. A redirect can repeat only GET and HEAD,
// so other requests return to the page that sent them, if it is on the same site.
func returnPath(r *http.Request) string {
	if method := forwardedMethod(r); method == http.MethodGet || method == http.MethodHead {
		return protocol.SafeReturnPath(r.Header.Get("X-Forwarded-Uri"))
	}
	form, err := url.Parse(r.Referer())
	if err != nil || form.Host == "" || r.Header.Get("Sec-Fetch-Site") != "same-origin" {
		return ""
	}
	return protocol.SafeReturnPath(form.RequestURI())
}
