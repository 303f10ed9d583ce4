package livejournal

import (
	"context"
	"net/http"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// A client that authenticates by cookie must also send the header cookieHeader with the value cookieValue. A
	// cross-site page cannot send it, which prevents CSRF.
	cookieHeader = "X-Lj-Auth"
	cookieValue  = "cookie"

	// maxCookies limits how many cookies of one request are tried.
	maxCookies = 4
)

// cookieNames are tried in this order.
var cookieNames = [...]string{"ljmastersession", "ljsession"}

func (r *request) usesCookieAuth() bool { return r.args.authMethod == "cookie" }

// callWithCredentials returns a call with the request's clear-text password, MD5 hash or challenge response.
func (r *request) callWithCredentials() (contract.Call, error) {
	given := &contract.Credentials{User: r.user, Password: r.args.password}
	switch r.args.authMethod {
	case "", "clear":
		if r.args.hasPasswordMD5 {
			if r.args.passwordMD5 == "" {
				return contract.Call{}, contract.ErrWrongCredentials()
			}
			given.Digest = &session.PasswordDigest{MD5: r.args.passwordMD5}
		}
	case "challenge":
		given.Digest = &session.PasswordDigest{Challenge: r.args.authChallenge, Response: r.args.authResponse}
	default:
		return contract.Call{}, contract.ErrWrongCredentials()
	}
	if given.Digest != nil {
		given.Password = ""
	}
	call := r.call
	call.Credentials = given
	return call, nil
}

// cookieSession is the session that a request's cookies identify.
type cookieSession struct {
	call        contract.Call // with its key
	checked     session.CheckResult
	cookieNames []string // of all session cookies that were sent
}

// authenticateCookie is findCookieSession, but renews the session if due and returns its key.
func (h *handler) authenticateCookie(ctx context.Context, r *request) (session.Key, error) {
	found, err := h.findCookieSession(ctx, r)
	if err != nil {
		return session.Key{}, err
	}
	return found.call.Key, h.renewSession(ctx, found.call, found.checked)
}

// findCookieSession returns the session of the first cookie that is valid for the user. It writes nothing.
func (h *handler) findCookieSession(ctx context.Context, r *request) (cookieSession, error) {
	wrong := contract.ErrWrongCredentials()
	if r.headers.Get(cookieHeader) != cookieValue {
		return cookieSession{}, wrong
	}
	keys, names := r.sessionKeysFromCookies()
	for _, key := range keys {
		call := r.call
		call.Key = key
		checked, err := h.service.Peek(ctx, call)
		switch {
		case session.CodeOf(err) == session.CodeUnauthenticated:
			continue
		case err != nil:
			return cookieSession{}, err
		case checked.User != r.user:
			continue
		}
		return cookieSession{call: call, checked: checked, cookieNames: names}, nil
	}
	return cookieSession{}, wrong
}

// renewSession extends a session only when less than half of its idle timeout is left.
func (h *handler) renewSession(ctx context.Context, call contract.Call, checked session.CheckResult) error {
	if checked.ExpiresAt.IsZero() || checked.ExpiresAt.Sub(checked.At) >= checked.IdleTimeout/2 {
		return nil
	}
	_, err := h.service.Check(ctx, call)
	if session.CodeOf(err) == session.CodeUnauthenticated {
		return contract.ErrWrongCredentials() // it expired in between
	}
	return err
}

func (r *request) sessionKeysFromCookies() (keys []session.Key, names []string) {
	jar := &http.Request{Header: http.Header{"Cookie": r.headers["Cookie"]}}
	for _, name := range cookieNames {
		for _, cookie := range jar.CookiesNamed(name) {
			key, err := session.ParseKey(cookie.Value)
			names = append(names, name)
			if err == nil && len(keys) < maxCookies {
				keys = append(keys, key)
			}
		}
	}
	return keys, dedupAdjacent(names)
}

func dedupAdjacent(names []string) []string {
	var out []string
	for _, name := range names {
		if len(out) == 0 || out[len(out)-1] != name {
			out = append(out, name)
		}
	}
	return out
}
