package livejournal

import (
	"context"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (h *handler) issueLoginChallenge(ctx context.Context, r *request) (reply, error) {
	c, err := h.service.IssueChallenge(ctx, r.call)
	if err != nil {
		return reply{}, err
	}
	return reply{
		strings: map[string]string{"auth_scheme": "c0", "challenge": c.Text},
		numbers: map[string]int64{"server_time": c.IssuedAt.Unix(), "expire_time": c.ExpiresAt.Unix()},
	}, nil
}

// login only verifies the credentials. In this protocol it creates no session.
func (h *handler) login(ctx context.Context, r *request) (reply, error) {
	if err := h.authenticate(ctx, r); err != nil {
		return reply{}, err
	}
	return reply{
		strings: map[string]string{"name": r.user, "username": r.user, "fullname": r.user},
		lists:   []string{"friendgroups", "usejournals"},
	}, nil
}

// authenticate verifies the request's cookie or credentials.
func (h *handler) authenticate(ctx context.Context, r *request) error {
	if r.usesCookieAuth() {
		_, err := h.authenticateCookie(ctx, r)
		return err
	}
	call, err := r.callWithCredentials()
	if err != nil {
		return err
	}
	_, err = h.service.Identify(ctx, call)
	return err
}

func (h *handler) generateSession(ctx context.Context, r *request) (reply, error) {
	if r.usesCookieAuth() {
		if _, err := h.authenticateCookie(ctx, r); err != nil {
			return reply{}, err
		}
		return reply{}, newValidationError(codeArguments,
			"a session cannot create another session: send a password or a challenge response")
	}
	call, err := r.callWithCredentials()
	if err != nil {
		return reply{}, err
	}
	given := call.Credentials
	call.Credentials = nil
	login := session.Login{
		User: given.User, Password: given.Password, Digest: given.Digest, Policy: h.config.Short,
		BindAddress: r.args.bindAddress,
	}
	if r.args.longExpiration {
		login.Policy = h.config.Long
	}
	ctx, cancel := protocol.CancelOnDisconnect(ctx)
	defer cancel()
	issued, err := h.service.Login(ctx, call, login)
	if err != nil {
		return reply{}, err
	}
	return reply{strings: map[string]string{"ljsession": issued.Key.Reveal()}}, nil
}

func (h *handler) expireSessions(ctx context.Context, r *request) (reply, error) {
	numbers := parseNumericSessionIDs(r.ids)
	if !r.args.expireAll && len(numbers) == 0 {
		return reply{}, h.authenticate(ctx, r) // nothing to do, but still authenticate
	}
	call, cookieNames, err := h.revocationCall(ctx, r)
	if err != nil {
		return reply{}, err
	}
	if r.args.expireAll {
		return reply{cookies: cookieNames}, h.expireAllSessions(ctx, call, r.user)
	}
	_, err = h.service.RevokeUserSessions(ctx, call, r.user, session.UserSessionFilter{Numbers: numbers})
	return reply{}, err
}

// revocationCall does not renew a cookie's session, because that write can be shed. The revocation itself touches it.
func (h *handler) revocationCall(ctx context.Context, r *request) (_ contract.Call, cookieNames []string, _ error) {
	if !r.usesCookieAuth() {
		call, err := r.callWithCredentials()
		return call, nil, err
	}
	found, err := h.findCookieSession(ctx, r)
	return found.call, found.cookieNames, err
}

// expireAllSessions revokes all of a user's sessions except permanent ones, which this protocol does not manage.
func (h *handler) expireAllSessions(ctx context.Context, call contract.Call, user string) error {
	_, err := h.service.RevokeUserSessions(ctx, call, user, session.UserSessionFilter{})
	return err
}

// parseNumericSessionIDs parses session numbers and skips invalid ones: expiring a nonexistent session is not an error.
func parseNumericSessionIDs(ids []string) []uint64 {
	var numbers []uint64
	for _, id := range ids {
		if n, err := strconv.ParseUint(id, 10, 64); err == nil {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// checkSession describes the cookie's session or, without a cookie, only the user.
func (h *handler) checkSession(ctx context.Context, r *request) (reply, error) {
	out := reply{
		strings: map[string]string{"username": r.user},
		numbers: map[string]int64{"caps": 0},
		lists:   []string{"usejournals"},
	}
	if !r.usesCookieAuth() {
		return out, h.authenticate(ctx, r)
	}
	key, err := h.authenticateCookie(ctx, r)
	if err != nil {
		return reply{}, err
	}
	out.strings["session"] = strings.TrimPrefix(key.Reveal(), "ws:")
	return out, nil
}
