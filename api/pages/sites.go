package pages

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// wildcard, as the first label of a host, stands for any one label.
const wildcard = "*"

// siteRegistry holds the origins of the login host and of the registered sites. The zero value has none. Its keys may
// contain the wildcard.
type siteRegistry struct {
	loginOrigin   string
	loginAudience session.Audience
	origins       map[session.Audience]string // of the sites
	listed        map[session.Audience]bool   // the login host, the sites, and those with their own login
}

// ValidateSites returns an error if c.LoginHost, c.Sites or c.OwnLoginSites is invalid.
func (c Config) ValidateSites() error {
	_, err := newSiteRegistry(c)
	return err
}

// SiteFilter returns a function that reports whether the host of an audience may have a session: with a login host only
// the listed hosts, and otherwise all. The error is that of ValidateSites.
func (c Config) SiteFilter() (func(session.Audience) bool, error) {
	sites, err := newSiteRegistry(c)
	return sites.allows, err
}

func newSiteRegistry(c Config) (sites siteRegistry, err error) {
	if strings.Contains(c.LoginHost, wildcard) {
		return sites, errors.New("the login host cannot be a wildcard")
	}
	if (c.LoginHost == "") != (len(c.Sites) == 0) {
		return sites, errors.New("single sign-on needs both a login host and sites")
	}
	if c.LoginHost == "" && len(c.OwnLoginSites) > 0 {
		return sites, errors.New("without a login host, every site has its own login: remove the list of such sites")
	}
	if c.LoginHost == "" {
		return sites, nil
	}
	if sites.loginOrigin, sites.loginAudience, err = parseOrigin(c.LoginHost); err != nil {
		return sites, err
	}
	sites.origins = map[session.Audience]string{}
	sites.listed = map[session.Audience]bool{sites.loginAudience: true}
	for i, text := range slices.Concat(c.Sites, c.OwnLoginSites) {
		origin, audience, err := parseOrigin(text)
		if err != nil {
			return sites, err
		}
		if sites.listed[audience] {
			return sites, fmt.Errorf("%s: the login host and each site need a host name of their own, because browsers "+
				"share cookies between ports", text)
		}
		sites.listed[audience] = true
		if i < len(c.Sites) {
			sites.origins[audience] = origin
		}
	}
	return sites, nil
}

// parseOrigin parses the origin of a host at which browsers accept a Secure cookie.
func parseOrigin(text string) (origin string, audience session.Audience, err error) {
	origin = strings.ToLower(strings.TrimSuffix(text, "/"))
	u, err := url.Parse(origin)
	if err != nil || u.Scheme+"://"+u.Host != origin || !isValidHostPattern(u.Hostname()) {
		return "", "", fmt.Errorf("%q is not an origin: write it as https://wiki.example.com, without a path", text)
	}
	if u.Scheme != "https" && (u.Scheme != "http" || !strings.HasSuffix("."+u.Hostname(), ".localhost")) {
		return "", "", fmt.Errorf("%s: browsers accept the cookie only over HTTPS or from localhost", text)
	}
	return origin, session.SiteAudience(u.Hostname()), nil
}

// isValidHostPattern reports whether pattern is a host, or the wildcard below a domain that is not a top-level one.
func isValidHostPattern(pattern string) bool {
	domain, isWildcard := strings.CutPrefix(pattern, wildcard+".")
	isTooWide := isWildcard && !strings.Contains(strings.Trim(domain, "."), ".")
	return contract.ValidateSiteHost(domain) == nil && !isTooWide
}

// match returns the key under which a host is listed, or "". A host of its own takes precedence over a wildcard. label
// is what the wildcard stands for.
func (s siteRegistry) match(site session.Audience) (key session.Audience, label string) {
	host, _ := site.Site()
	if contract.ValidateSiteHost(host) != nil {
		return "", ""
	}
	if s.listed[site] {
		return site, ""
	}
	label, domain, _ := strings.Cut(host, ".")
	if key = session.SiteAudience(wildcard + "." + domain); label == "" || !s.listed[key] {
		return "", ""
	}
	return key, label
}

func (s siteRegistry) allows(site session.Audience) bool {
	if s.loginOrigin == "" {
		return true
	}
	key, _ := s.match(site)
	return key != ""
}

// originOf returns the origin of a registered site, or "".
func (s siteRegistry) originOf(site session.Audience) string {
	key, label := s.match(site)
	return strings.Replace(s.origins[key], wildcard, label, 1)
}

// hosts returns the registered sites other than wildcards, sorted.
func (s siteRegistry) hosts() (all []string) {
	for site := range s.origins {
		if host, _ := site.Site(); !strings.HasPrefix(host, wildcard) {
			all = append(all, host)
		}
	}
	slices.Sort(all)
	return all
}

func (s siteRegistry) isLoginHost(r *protocol.Request) bool {
	return r.Call.Audience == s.loginAudience
}

func (s siteRegistry) isRegistered(r *protocol.Request) bool {
	return s.originOf(r.Call.Audience) != ""
}

// atRegisteredSite returns a handler that calls registered for the requests of a registered site, and otherwise other.
func (p *pageHandler) atRegisteredSite(registered, other formHandler) formHandler {
	return func(ctx context.Context, r *protocol.Request, form url.Values) (protocol.Response, error) {
		if p.sites.isRegistered(r) {
			return registered(ctx, r, form)
		}
		return other(ctx, r, form)
	}
}

// rejectUnlistedHost returns a handler that calls next only for a host that may have a session. Otherwise, behind a
// proxy that passes on any name, a client could get a password form for a host of its choice.
func (p *pageHandler) rejectUnlistedHost(next requestHandler) requestHandler {
	return func(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
		if !p.sites.allows(r.Call.Audience) {
			return protocol.Response{}, errUnknownSite()
		}
		return next(ctx, r)
	}
}

func errUnknownSite() *session.Error {
	return &session.Error{
		Code: session.CodeForbidden, Field: problemUnknownSite, Message: "the site is not registered at this host",
	}
}
