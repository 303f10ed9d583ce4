package pages

import (
	"context"
	"encoding/base64"
	"errors"
	"html/template"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// promptView is a contract.SecondFactorPrompt as the templates see it.
type promptView struct {
	contract.SecondFactorPrompt
	QRCode template.URL // TOTPImage as a data URL
	Action string       // the path that the forms are sent to; "" = that of the page
	// LoggedIn is true if the user adds a factor to the account, and false during a login.
	LoggedIn bool
}

func secondFactorProof(form url.Values) session.SecondFactorProof {
	return session.SecondFactorProof{
		Token: form.Get("token"), Code: form.Get("code"), Passkey: form.Get("passkey"), Label: form.Get("label"),
		SetupLink: form.Get("link"),
	}
}

// withPrompt turns the view of a login or of the second factors page into that of a prompt.
func withPrompt(v pageView, prompt *contract.SecondFactorPrompt) pageView {
	v.Prompt = promptView{
		SecondFactorPrompt: *prompt, LoggedIn: v.Page == pageFactors,
		QRCode: template.URL("data:image/png;base64," + base64.StdEncoding.EncodeToString(prompt.TOTPImage)),
	}
	if v.Prompt.LoggedIn {
		v.Prompt.Action = v.Paths.Factors
	} else if !v.AtLoginURL {
		v.Prompt.Action = v.Paths.Login
	}
	v.Page = pagePrompt
	return v
}

// promptOrFail asks for a second factor if err does, and otherwise shows err on the page v.
func (p *pageHandler) promptOrFail(v pageView, err error) (protocol.Response, error) {
	if prompt, ok := errors.AsType[*contract.SecondFactorPrompt](err); ok {
		v = withPrompt(v, prompt)
		if !errors.Is(err, contract.ErrWrongSecondFactor()) {
			return p.templates.render(http.StatusOK, v), nil
		}
	}
	return protocol.Response{}, &pageError{view: v, err: err}
}

// showRecoveryCodes returns the page with new recovery codes, which links to the path next.
func (p *pageHandler) showRecoveryCodes(codes []string, next string) protocol.Response {
	v := p.newView(pageRecoveryCodes)
	v.RecoveryCodes, v.ReturnTo = codes, next
	return p.templates.render(http.StatusOK, v)
}

// showCodesOfFailedLogin is showRecoveryCodes with a link to the login page. Its status is 200, so that no proxy
// replaces the page.
func (p *pageHandler) showCodesOfFailedLogin(failure *contract.EnrolledError, form url.Values) protocol.Response {
	v := p.newView(pageRecoveryCodes)
	v.RecoveryCodes = failure.RecoveryCodes
	v.ReturnTo = p.paths.Login + "?" + url.Values{"return_to": {safeReturnPath(form)}}.Encode()
	v.Problem = &errorView{Code: problemUnknown}
	resp := p.templates.render(http.StatusOK, v)
	resp.Err = failure.Err
	return resp
}

func (p *pageHandler) factorsView(ctx context.Context, c contract.Call, user string) (v pageView, err error) {
	v = p.newView(pageFactors)
	v.User = user
	v.Factors, err = p.service.ListSecondFactors(ctx, c)
	return v, err
}

// showFactorsPage handles GET second-factors: the list or, with the parameter add, the prompt for a new factor.
func (p *pageHandler) showFactorsPage(
	ctx context.Context, c contract.Call, current session.CheckResult, query url.Values,
) (protocol.Response, error) {
	v, err := p.factorsView(ctx, c, current.User)
	if err != nil {
		return protocol.Response{}, err
	}
	if query.Has("add") {
		prompt, err := p.service.BeginEnrollment(ctx, c)
		if err != nil {
			return protocol.Response{}, &pageError{view: v, err: err}
		}
		v = withPrompt(v, prompt)
	}
	return p.templates.render(http.StatusOK, v), nil
}

// changeFactors handles POST second-factors. It removes a factor, replaces the recovery codes, or enrolls a factor.
func (p *pageHandler) changeFactors(
	ctx context.Context, c contract.Call, current session.CheckResult, form url.Values,
) (protocol.Response, error) {
	var codes []string
	var err error
	switch {
	case form.Has("remove"):
		err = p.service.RemoveSecondFactor(ctx, c, form.Get("remove"))
	case form.Has("recovery"):
		codes, err = p.service.ReplaceRecoveryCodes(ctx, c)
	default:
		err = p.service.FinishEnrollment(ctx, c, secondFactorProof(form))
	}
	switch {
	case len(codes) > 0:
		return p.showRecoveryCodes(codes, p.paths.Factors), nil
	case err == nil, session.CodeOf(err) == session.CodeNotFound: // not found = already removed
		return redirect(pageFactors, p.paths.Factors), nil
	}
	v, viewErr := p.factorsView(ctx, c, current.User)
	if viewErr != nil { // without the list, the page would claim that the user has no factors
		if session.CodeOf(err) == session.CodeOutcomeUnknown {
			return protocol.Response{}, err
		}
		return protocol.Response{}, viewErr
	}
	return p.promptOrFail(v, err)
}
