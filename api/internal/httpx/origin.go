package httpx

import (
	"cmp"
	"mime"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// IsSameOrigin reports whether a request is same-origin. It trusts Sec-Fetch-Site, which pages cannot forge. Without
// that header, Origin must be this host, over TLS or on loopback. A request with neither header is not same-origin.
func IsSameOrigin(r *http.Request) bool {
	if sites := r.Header["Sec-Fetch-Site"]; len(sites) > 0 {
		return len(sites) == 1 && sites[0] == "same-origin"
	}
	origins := r.Header["Origin"]
	if len(origins) != 1 {
		return false
	}
	origin, err := url.Parse(origins[0])
	if err != nil || origin.Host == "" || !strings.EqualFold(origin.Host, r.Host) {
		return false
	}
	return origin.Scheme == "https" || (origin.Scheme == "http" && isLoopback(origin.Hostname()))
}

// safelistedTypes are the content types for which a browser sends no CORS preflight (Fetch Standard, "CORS-safelisted
// request-header").
var safelistedTypes = []string{"application/x-www-form-urlencoded", "multipart/form-data", "text/plain"}

// IsUnapprovedCrossOrigin reports whether a browser may have sent a POST for a page of another origin without a CORS
// preflight. A node approves no preflight, but a proxy in front of it can.
func IsUnapprovedCrossOrigin(r *http.Request) bool {
	if new(http.CrossOriginProtection).Check(r) == nil {
		return false
	}
	contentType, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return err != nil || slices.Contains(safelistedTypes, contentType)
}

// RequestOrigin returns the origin of a page that needs the session cookie. Browsers accept that only over HTTPS,
// or from localhost.
func RequestOrigin(r *http.Request) string {
	host := cmp.Or(r.Header.Get("X-Forwarded-Host"), r.Host)
	name := hostName(host)
	if isLoopback(name) || strings.HasSuffix(name, ".localhost") {
		return cmp.Or(r.Header.Get("X-Forwarded-Proto"), connectionScheme(r)) + "://" + host
	}
	return "https://" + host
}

func isLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}

// IsInsecureNavigation reports whether a browser opened a page over plain HTTP, where it rejects Secure cookies.
// Browsers send Upgrade-Insecure-Requests with every navigation, and Sec-Fetch-Site only to origins that they consider
// secure. The remaining conditions exempt older browsers, which never send Sec-Fetch-Site.
func IsInsecureNavigation(r *http.Request) bool {
	return r.Header["Upgrade-Insecure-Requests"] != nil && r.Header["Sec-Fetch-Site"] == nil &&
		cmp.Or(r.Header.Get("X-Forwarded-Proto"), connectionScheme(r)) == "http" &&
		!isLoopback((&url.URL{Host: r.Host}).Hostname())
}

func connectionScheme(r *http.Request) string {
	if r.TLS != nil {
		return "https"
	}
	return "http"
}
