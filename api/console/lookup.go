package console

import (
	"context"
	"net/url"

	"github.com/hydrastore/hydrastore/session"
)

// pageLookup is the page that shows what a cookie stands for.
const pageLookup = "lookup"

// lookupView is the template data for the result of a search by cookie.
type lookupView struct {
	session.SessionLookup
	Application string
	History     historyView
}

func (c *console) findSessionForm(ctx context.Context, req *adminRequest) (formView, error) {
	a, view, err := c.applicationForm(ctx, req)
	view.Title, view.Button = "Find a session of "+a.Name, "Find"
	view.Fields = append(view.Fields, formField{
		Name: "cookie", Label: "Cookie", Required: true, Secret: true,
		Hint: "The value of the session cookie, a whole Cookie header, the id, or the name of the Redis key.",
	})
	return view, err
}

func (c *console) findSession(ctx context.Context, req *adminRequest) (submitResult, error) {
	view := lookupView{Application: req.form.Get("name")}
	var err error
	view.SessionLookup, _, err = c.service.FindApplicationSession(ctx, req.Call, view.Application, req.form.Get("cookie"))
	if err != nil {
		return submitResult{}, err
	}
	if view.Bans, err = c.findBans(ctx, req, view.Fingerprints); err != nil {
		return submitResult{}, err
	}
	search := *req // the link to earlier events repeats the form, so it must have the fingerprints in place of the cookie
	search.form = url.Values{}
	for _, key := range view.Fingerprints {
		search.form.Add(fieldKey, string(key))
	}
	view.History, err = c.loadHistory(ctx, &search, Path+"/audit", session.HistoryQuery{Keys: view.Fingerprints})
	req.err = search.err
	return submitResult{page: pageLookup, data: view}, err
}

// findBans returns the bans of the users in the newest events of the form's cookie.
func (c *console) findBans(
	ctx context.Context, req *adminRequest, keys []session.KeyFingerprint,
) ([]session.KeyBan, error) {
	history, err := c.service.History(ctx, req.Call, session.HistoryQuery{Keys: keys})
	if err != nil {
		return nil, err
	}
	q := session.CookieQuery{Application: req.form.Get("name"), Cookie: req.form.Get("cookie")}
	return c.service.FindApplicationBans(ctx, req.Call, q, history.Events)
}
