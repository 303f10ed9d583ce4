package dev

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"
)

func (c *cluster) operatorSocketPath(nodeIndex int) string {
	return filepath.Join(c.layouts[nodeIndex].dir, "operator.sock")
}

// ensureUsers creates the admin and demo users with the printed passwords. In a reused data directory it resets them
// through the operator socket.
func (c *cluster) ensureUsers(ctx context.Context, adminPassword string) error {
	if err := c.ensureUser(ctx, adminUser, adminPassword, "admin", nil); err != nil {
		return err
	}
	if err := c.ensureUser(ctx, demoUser, demoPassword, "user", c.policies); err != nil || !c.hasPassphrase {
		return err
	}
	// Enable the legacy login methods, too. They need one password login first, which the checks perform.
	_, err := c.operatorClient().
		doExpectingStatus(ctx, http.MethodPatch, "/v1/users/"+demoUser, "", map[string]any{"md5_login": true}, http.StatusOK)
	return err
}

// ensureApplication creates the demo application, or issues a new key for an existing one, and returns its URL.
func (c *cluster) ensureApplication(ctx context.Context) (string, error) {
	const path = "/v1/applications"
	a, err := c.operatorClient().
		doExpectingStatus(ctx, http.MethodPost, path, "", map[string]string{"name": demoApp}, http.StatusCreated,
			http.StatusConflict)
	if err == nil && a.status == http.StatusConflict {
		a, err = c.operatorClient().doExpectingStatus(ctx, http.MethodPost, path+"/"+demoApp+"/keys", "", nil,
			http.StatusCreated)
	}
	return a.Address, err
}

func (c *cluster) ensureUser(ctx context.Context, name, password, role string, policies []string) error {
	type fields map[string]any
	a, err := c.nodeClient(0).do(ctx, http.MethodPost, "/v1/sessions", "", fields{"user": name, "password": password})
	if err != nil {
		return err
	}
	if a.status == http.StatusCreated { // the user exists with this password
		_, err := c.nodeClient(0).doExpectingStatus(ctx, http.MethodDelete, "/v1/session", a.Key, nil, http.StatusNoContent)
		return err
	}
	user := fields{"user": name, "password": password, "roles": []string{role}}
	if len(policies) > 0 {
		user["policies"] = policies
	}
	a, err = c.operatorClient().doExpectingStatus(ctx, http.MethodPost, "/v1/users", "", user, http.StatusCreated,
		http.StatusConflict)
	if err != nil || a.status == http.StatusCreated {
		return err
	}
	delete(user, "user")
	user["disabled"] = false
	_, err = c.operatorClient().doExpectingStatus(ctx, http.MethodPatch, "/v1/users/"+name, "", user, http.StatusOK)
	return err
}

// runDemoChecks demonstrates that a session is valid on all three nodes or, with node-local sessions, on only one. It
// prints every step. The error reports how many failed.
func (c *cluster) runDemoChecks(ctx context.Context, out *printer) error {
	failed := 0
	step := func(
		what string, node int, method, path, key string, body any, want int, describe func(apiResponse) string,
	) apiResponse {
		begin := time.Now()
		a, err := c.nodeClient(node).do(ctx, method, path, key, body)
		ok := err == nil && a.status == want
		if !ok {
			failed++
		}
		out.printCheckResult(ok, what+" at "+c.layouts[node].name, formatCheckOutcome(a, err, want, describe),
			time.Since(begin))
		return a
	}
	known := func(a apiResponse) string { return fmt.Sprintf("user %s, session %d", a.User, a.Number) }
	rejected := func(apiResponse) string { return "rejected, as expected" }
	unknown := func(apiResponse) string { return "unknown here: sessions are node-local" }
	nothing := func(apiResponse) string { return "" }

	login := map[string]string{"user": demoUser, "password": demoPassword}
	key := step("log in", 0, http.MethodPost, "/v1/sessions", "", login, http.StatusCreated, known).Key
	if c.localSessions {
		step("check", 0, http.MethodGet, "/v1/session", key, nil, http.StatusOK, known)
		step("check", 1, http.MethodGet, "/v1/session", key, nil, http.StatusUnauthorized, unknown)
		step("check", 2, http.MethodGet, "/v1/session", key, nil, http.StatusUnauthorized, unknown)
		step("log out", 0, http.MethodDelete, "/v1/session", key, nil, http.StatusNoContent, nothing)
		step("check", 0, http.MethodGet, "/v1/session", key, nil, http.StatusUnauthorized, rejected)
		return errorIfDemoChecksFailed(failed)
	}
	step("check", 1, http.MethodGet, "/v1/session", key, nil, http.StatusOK, known)
	step("check", 2, http.MethodGet, "/v1/session", key, nil, http.StatusOK, known)
	step("log out", 1, http.MethodDelete, "/v1/session", key, nil, http.StatusNoContent, nothing)
	step("check", 0, http.MethodGet, "/v1/session", key, nil, http.StatusUnauthorized, rejected)
	step("check", 2, http.MethodGet, "/v1/session", key, nil, http.StatusUnauthorized, rejected)
	return errorIfDemoChecksFailed(failed)
}

func errorIfDemoChecksFailed(failedCount int) error {
	if failedCount > 0 {
		return fmt.Errorf("%d of the checks failed", failedCount)
	}
	return nil
}

func formatCheckOutcome(a apiResponse, err error, wantStatus int, describe func(apiResponse) string) string {
	switch {
	case errors.Is(err, context.Canceled):
		return "interrupted"
	case err != nil:
		return err.Error()
	case a.status != wantStatus:
		return fmt.Sprintf("%d, want %d: %s", a.status, wantStatus, a.Detail)
	}
	text := fmt.Sprint(a.status)
	if more := describe(a); more != "" {
		text += "  " + more
	}
	return text
}
