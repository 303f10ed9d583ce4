package pages

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// SetupURL returns the address of the page that setup links open: at the login host, or else only its path.
func SetupURL(c Config) string {
	return strings.TrimSuffix(c.LoginHost, "/") + pathsWithPrefix(c.Prefix).Setup
}

// setupView is a setup link as the templates see it.
type setupView struct {
	session.SetupSteps
	Token string
}

func setupToken(form url.Values) contract.SetupToken {
	return contract.SetupToken{User: form.Get("user"), Token: form.Get("link")}
}

func (p *pageHandler) newSetupView(ctx context.Context, form url.Values) (v pageView, err error) {
	link := setupToken(form)
	v = p.newView(pageSetup)
	v.User, v.Setup.Token = link.User, link.Token
	v.Setup.SetupSteps, err = p.service.CheckSetupLink(ctx, link)
	return v, err
}

// showSetupPage handles GET setup. It uses nothing up, because mail scanners open links.
func (p *pageHandler) showSetupPage(
	ctx context.Context, _ *protocol.Request, query url.Values,
) (protocol.Response, error) {
	v, err := p.newSetupView(ctx, query)
	if err != nil {
		return protocol.Response{}, err
	}
	return p.templates.render(http.StatusOK, v), nil
}

// completeSetup handles POST setup. It sets the password if the form has a new one, and then logs the user in. That
// login enrolls the first second factor if the link allows it.
func (p *pageHandler) completeSetup(
	ctx context.Context, r *protocol.Request, form url.Values,
) (protocol.Response, error) {
	if err := p.useSetupLink(ctx, r, form); err != nil {
		return p.failSetup(ctx, form, err)
	}
	login := session.Login{User: form.Get("user"), Password: form.Get("password"), SecondFactor: secondFactorProof(form)}
	resp, err := p.createSession(ctx, r, login, form)
	if err == nil {
		return resp, nil
	}
	v := p.newView(pageLogin)
	v.User = login.User
	if _, isPrompt := errors.AsType[*contract.SecondFactorPrompt](err); isPrompt {
		return p.promptOrFail(v, err)
	}
	if !form.Has("repeated") {
		return p.failSetup(ctx, form, err)
	}
	if setup, linkErr := p.newSetupView(ctx, form); linkErr == nil { // the link is still needed for the second factor
		v = setup
	}
	if rejected, ok := errors.AsType[*session.Error](err); ok && newErrorView(rejected).Code == problemUnavailable {
		v.Problem = &errorView{Code: problemPasswordSet}
	}
	return protocol.Response{}, &pageError{view: v, err: err}
}

// useSetupLink sets the form's new password. Without one, the link must allow an enrollment, or the page would be a
// second password form, which Config.LoginProvider does not turn off.
func (p *pageHandler) useSetupLink(ctx context.Context, r *protocol.Request, form url.Values) error {
	if form.Has("repeated") {
		return p.setPasswordByLink(ctx, r, form)
	}
	steps, err := p.service.CheckSetupLink(ctx, setupToken(form))
	if err == nil && !steps.SecondFactor {
		return contract.ErrSetupLinkInvalid()
	}
	return err
}

func (p *pageHandler) setPasswordByLink(ctx context.Context, r *protocol.Request, form url.Values) error {
	if form.Get("repeated") != form.Get("password") {
		return errPasswordsDiffer()
	}
	return p.service.SetPasswordByLink(ctx, r.Call, setupToken(form), form.Get("password"))
}

// failSetup shows err on the setup page, if the link is still valid.
func (p *pageHandler) failSetup(ctx context.Context, form url.Values, err error) (protocol.Response, error) {
	v, linkErr := p.newSetupView(ctx, form)
	if linkErr != nil {
		return protocol.Response{}, err
	}
	if v.Setup.Password {
		v.Problem = passwordChangeProblem(err)
	}
	return protocol.Response{}, &pageError{view: v, err: err}
}
