package console

import (
	"context"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/idp"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/session"
)

// pageContinue is a page that opens another URL at once. A redirect would not do: browsers apply form-action to the
// redirect after a form, and withhold the console's SameSite=Strict cookie from the redirect after a callback.
const pageContinue = "continue"

// providerPath returns the path at which a POST starts a login through a provider, and a GET finishes it.
func providerPath(client *idp.Client) string { return Path + "/oidc/" + client.Name() }

// providerButton is an identity provider on the login page.
type providerButton struct{ Title, Path string }

func (c *console) providerButtons() (buttons []providerButton) {
	for _, client := range c.providers {
		buttons = append(buttons, providerButton{Title: client.Title(), Path: providerPath(client)})
	}
	return buttons
}

// providerHandler returns the handler of providerPath.
func (c *console) providerHandler(client *idp.Client) handlerFunc {
	return func(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
		req, err := parseRequest(r)
		header, to := http.Header{}, ""
		view := loginView{ReturnTo: formReturnPath(req.form), Providers: c.providerButtons()}
		switch {
		case err != nil:
		case r.Method == http.MethodPost:
			view.Again = req.form.Has("again")
			attempt := idp.Attempt{CallbackPath: providerPath(client), ReturnTo: view.ReturnTo, Reauthenticate: view.Again}
			to, err = client.Start(ctx, r, attempt, header)
		case r.Method == http.MethodGet:
			view.ReturnTo, err = c.finishProviderLogin(ctx, client, r, req)
			to = view.ReturnTo
			client.EndAttempt(r, providerPath(client), header)
			setCookie(header, req.Key.Reveal())
		default: // HEAD must not use up the code
			return redirect(pageLogin, loginPath), nil
		}
		if idp.IsPermanent(err) {
			view.Providers = nil // a local admin can still log in
		}
		if err != nil {
			return protocol.Response{}, &errorWithRequest{request: req, login: &view, err: err}
		}
		resp := c.continueAt(req, to)
		resp.Header["Set-Cookie"], resp.Operation = header["Set-Cookie"], pageLogin
		return resp, nil
	}
}

// continueAt returns pageContinue for a URL.
func (c *console) continueAt(req *adminRequest, to string) protocol.Response {
	resp := c.templates.render(http.StatusOK, req.templateData(pageContinue, to), false)
	resp.Header.Set("Refresh", "0; url="+to)
	return resp
}

// providerLogout describes the logout of req's session at its identity provider.
func (c *console) providerLogout(ctx context.Context, r *protocol.Request, req *adminRequest) idp.Logout {
	if len(c.providers) == 0 {
		return idp.Logout{}
	}
	checked, err := c.service.Peek(ctx, req.Call)
	if session.CodeOf(err) == session.CodeUnauthenticated {
		return idp.Logout{}
	}
	if err != nil {
		return idp.Logout{LookupErr: err}
	}
	return idp.Logout{Session: c.service.ProviderSessionOf(checked.ID), RedirectURI: r.Header.Get("Origin") + loginPath}
}

// loggedOut passes a logout on to the identity provider, if there is one, and returns the response that ends it.
func (c *console) loggedOut(ctx context.Context, req *adminRequest, atProvider idp.Logout) protocol.Response {
	location, err := idp.LogOut(ctx, c.providers, atProvider)
	switch {
	case err != nil:
		view := loginView{ReturnTo: Path, Providers: c.providerButtons()}
		view.Problem = "You may still be logged in at your identity provider. Log out there, too."
		return c.templates.render(http.StatusOK, req.templateData(pageLogin, view), false)
	case location != "":
		return c.continueAt(req, location)
	}
	return redirect(pageLogout, loginPath)
}

// finishProviderLogin creates the session, stores its key in req, and returns the page to continue with.
func (c *console) finishProviderLogin(
	ctx context.Context, client *idp.Client, r *protocol.Request, req *adminRequest,
) (string, error) {
	login, returnTo, err := client.Finish(ctx, r, providerPath(client))
	if err == nil && requireConsoleRole(login.Provider.Roles) != nil {
		err = client.RejectAtConsole(r, login)
	}
	if err == nil {
		_, err = c.createSession(ctx, req, login)
	}
	return formReturnPath(url.Values{"return_to": {returnTo}}), err
}
