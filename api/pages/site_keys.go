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

// siteKeyView is the form that creates a site key, or the new key.
type siteKeyView struct {
	Offered bool
	Choices []string // the hosts to suggest at a login host
	Site    string
	Key     string // the secret, which is shown once
	// Expires is set if the key works only for contract.SiteKeyGrace after the user was last logged in.
	Expires bool
}

// createSiteKey handles the form of the devices page that creates a site key.
func (p *pageHandler) createSiteKey(
	ctx context.Context, c contract.Call, current session.CheckResult, form url.Values,
) (protocol.Response, error) {
	request := contract.NewSiteKey{Label: strings.TrimSpace(form.Get("label"))}
	var key session.Key
	var err error
	if request.Site, err = p.siteOfNewKey(c.Audience, form); err == nil {
		key, err = p.service.CreateSiteKey(ctx, c, request)
	}
	if rejected, ok := errors.AsType[*session.Error](err); ok && isSiteKeyProblem(rejected) {
		v, viewErr := p.devicesView(ctx, c, current)
		if viewErr != nil {
			return protocol.Response{}, viewErr
		}
		v.Problem = &errorView{Code: contract.FieldSiteKey, Detail: rejected.Message}
		return protocol.Response{}, &pageError{view: v, err: err}
	}
	if err != nil {
		return protocol.Response{}, err
	}
	v := p.newView(pageSiteKey)
	v.User = current.User
	v.SiteKey = siteKeyView{Site: request.Site, Key: key.Reveal(), Expires: !hasLocalPassword(current)}
	return p.templates.render(http.StatusOK, v), nil
}

// siteOfNewKey returns the host that a key is for: that of the login, or a site of that login host.
func (p *pageHandler) siteOfNewKey(at session.Audience, form url.Values) (string, error) {
	own, _ := at.Site()
	chosen := strings.ToLower(strings.TrimSpace(form.Get("site")))
	switch {
	case !p.siteKeys:
		return "", session.Invalid(contract.FieldSiteKey, "keys are disabled")
	case at != p.sites.loginAudience:
		return own, nil
	case p.sites.originOf(session.SiteAudience(chosen)) == "":
		return "", session.Invalid(contract.FieldSiteKey, "that is not the host name of a site that uses this login")
	}
	return chosen, nil
}

func isSiteKeyProblem(err *session.Error) bool {
	return err.Field == contract.FieldSiteKey || err.Field == "label" ||
		err.Code == session.CodeSessionLimit || err.Code == session.CodeThrottled
}
