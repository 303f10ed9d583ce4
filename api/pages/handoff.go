package pages

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// A registered site gets its sessions from the login host (docs/adr/0078):
//  1. The site's login page stores a random verifier in a cookie, and redirects to the login host with its hash.
//  2. The login host logs the user in if necessary, and redirects to the site's registered origin with a code.
//  3. The site redeems the code together with the verifier, and sets its own session cookie.

// redirectToLoginHost returns the handler of a registered site for the account page at path.
func (p *pageHandler) redirectToLoginHost(path string) formHandler {
	return func(context.Context, *protocol.Request, url.Values) (protocol.Response, error) {
		return redirect(pageHandoff, p.sites.loginOrigin+path), nil
	}
}

// beginHandoff returns the redirect to the login host, which replaces the password form of a registered site.
// A maxAuthAge of 0 is no limit.
func (p *pageHandler) beginHandoff(r *protocol.Request, returnTo string, maxAuthAge time.Duration) protocol.Response {
	verifier := cmp.Or(handoffVerifier(r), rand.Text()) // several tabs share one
	site, _ := r.Call.Audience.Site()
	query := url.Values{"site": {site}, "challenge": {contract.SiteChallenge(verifier)}}
	if maxAuthAge != 0 {
		query.Set("max_auth_age", apiv1.Seconds(maxAuthAge).String())
	}
	resp := redirect(pageHandoff, p.sites.loginOrigin+p.handoffPath(query, returnTo))
	setHandoffCookie(resp.Header, verifier)
	return resp
}

// maxAuthAgeOf returns the parameter max_auth_age, or 0 unless that is a positive number of seconds.
func maxAuthAgeOf(query url.Values) time.Duration {
	seconds, err := strconv.ParseFloat(query.Get("max_auth_age"), 64)
	if err == nil && seconds > 0 {
		age := time.Duration(apiv1.SecondsFromFloat(seconds))
		return min(max(age, time.Millisecond), contract.MaxTimeout)
	}
	return 0
}

// handoffPath returns the path and query of a hand-off. It shortens returnTo until the result fits into the return
// address of a login.
func (p *pageHandler) handoffPath(query url.Values, returnTo string) string {
	return p.handoffPathIf(query, returnTo, func(path string) bool { return protocol.SafeReturnPath(path) == path })
}

// handoffPathIf is handoffPath with another limit: it shortens returnTo until fits accepts the result.
func (p *pageHandler) handoffPathIf(query url.Values, returnTo string, fits func(string) bool) (path string) {
	withoutQuery, _, _ := strings.Cut(returnTo, "?")
	for _, to := range []string{returnTo, withoutQuery, ""} {
		query.Set("return_to", to)
		if path = p.paths.Handoff + "?" + protocol.CompactQuery(query.Encode()); fits(path) {
			break
		}
	}
	return path
}

// handoffQuery returns the parameters of a local URL, if that is a hand-off.
func (p *pageHandler) handoffQuery(address string) (url.Values, bool) {
	path, rawQuery, _ := strings.Cut(address, "?")
	query, _ := protocol.ParseForm(rawQuery) // issueCode rejects a malformed one
	return query, path == p.paths.Handoff
}

// issueCode handles GET handoff at the login host. Any page can make a browser send this request, but the code only
// ever goes to a registered origin, in that same browser.
func (p *pageHandler) issueCode(ctx context.Context, r *protocol.Request, query url.Values) (protocol.Response, error) {
	h := contract.SiteHandoff{
		Site: query.Get("site"), Challenge: query.Get("challenge"), Embedded: protocol.IsEmbedded(r.Header),
	}
	origin := p.sites.originOf(session.SiteAudience(h.Site))
	if origin == "" || !p.sites.isLoginHost(r) || len(h.Challenge) != len(contract.SiteChallenge("")) {
		return protocol.Response{}, errUnknownSite()
	}
	c := callWithCookieSessionKey(r)
	c.MaxAuthAge = maxAuthAgeOf(query)
	code, err := p.service.IssueSiteCode(ctx, c, h)
	if err == nil {
		back := url.Values{"code": {code}, "return_to": {safeReturnPath(query)}}
		return redirect(pageHandoff, origin+p.paths.Redeem+"?"+protocol.CompactQuery(back.Encode())), nil
	}
	login := url.Values{
		// without max_auth_age, which the site enforces, so that a very short one causes no loop here
		"return_to": {p.handoffPath(url.Values{"site": {h.Site}, "challenge": {h.Challenge}}, safeReturnPath(query))},
	}
	switch session.CodeOf(err) {
	case session.CodeReauthenticate:
		login.Set("max_auth_age", apiv1.Seconds(c.MaxAuthAge).String())
	case session.CodeUnauthenticated:
	default:
		return protocol.Response{}, err
	}
	return redirect(pageHandoff, p.paths.Login+"?"+protocol.CompactQuery(login.Encode())), nil
}

// redeemCode handles GET redeem at a site.
func (p *pageHandler) redeemCode(
	ctx context.Context, r *protocol.Request, query url.Values,
) (protocol.Response, error) {
	resp := redirect(pageHandoff, cmp.Or(safeReturnPath(query), "/"))
	var issued session.IssuedSession
	var err error = session.ErrUnauthenticated()
	if verifier := handoffVerifier(r); verifier != "" {
		issued, err = p.service.RedeemSiteCode(ctx, r.Call, query.Get("code"), verifier)
	}
	if err == nil {
		resp.Cookie, resp.BrowserVerified = &issued, true
		setHandoffCookie(resp.Header, "")
		return resp, nil
	}
	if session.CodeOf(err) == session.CodeUnauthenticated {
		if _, found, _ := p.currentSession(ctx, r); found { // another tab was faster
			return resp, nil
		}
		err = &session.Error{Code: session.CodeForbidden, Field: problemHandoff, Message: "the hand-off code is invalid"}
	}
	v := p.newView(pageMessage)
	v.ReturnTo = safeReturnPath(query)
	return protocol.Response{}, &pageError{view: v, err: err}
}

// maxVerifierBytes is the limit of a code verifier in RFC 7636, section 4.1. A response repeats the verifier.
const maxVerifierBytes = 128

// handoffVerifier returns the value of the hand-off cookie, or "" if there is no valid one.
func handoffVerifier(r *protocol.Request) string {
	found := (&http.Request{Header: r.Header}).CookiesNamed(protocol.HandoffCookie)
	if len(found) == 1 && len(found[0].Value) <= maxVerifierBytes {
		return found[0].Value
	}
	return ""
}

// setHandoffCookie sets the hand-off cookie, or deletes it if verifier is "".
func setHandoffCookie(header http.Header, verifier string) {
	cookie := http.Cookie{
		Name: protocol.HandoffCookie, Value: verifier, Path: "/",
		Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode,
	}
	if verifier == "" {
		cookie.MaxAge = -1
	}
	header.Add("Set-Cookie", cookie.String())
}
