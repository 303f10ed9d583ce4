package console

import (
	"context"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// revokeConfirmationView is the template data for the revocation confirmation.
type revokeConfirmationView struct {
	Session  *sessionRow // the session to revoke; nil = all of User's
	User     string      // "" = anonymous
	Sessions int         // number of User's sessions
	More     bool        // the count is truncated
	Keys     int         // User's permanent sessions, revoked only on request
	Node     string      // the only server whose sessions are counted; "" = all
	Self     bool        // User is the logged-in admin, whose console session is not revoked
	ReturnTo string
}

// showRevokeConfirmation handles GET end.
func (c *console) showRevokeConfirmation(ctx context.Context, req *adminRequest) (any, error) {
	view := revokeConfirmationView{ReturnTo: formReturnPath(req.form)}
	if text := req.form.Get("session"); text != "" {
		id, err := session.ParseID(text)
		if err != nil {
			return nil, err
		}
		found, err := c.service.GetSession(ctx, req.Call, id)
		if err != nil {
			return nil, err
		}
		one := newSessionRow(found.Session, req, req.admin.At)
		view.Session, view.User = &one, one.User
		return view, c.service.Authorize(ctx, req.Call, req.scopeToRevoke(found.User))
	}
	name, err := username.FoldOwner(req.form.Get("user"))
	if err == nil {
		err = c.service.Authorize(ctx, req.Call, req.scopeToRevoke(name))
	}
	if err != nil {
		return nil, err
	}
	all, err := c.loadUserSessions(ctx, req, name)
	view.User = name
	view.Self = name == req.admin.User
	view.More = all.More
	view.Node = all.Node
	view.Sessions = len(all.Sessions)
	view.Keys = len(all.Keys)
	if view.Self {
		view.Sessions--
	}
	return view, err
}

// revokeSessions handles the form that is posted to the "end" page. It revokes one session, or all sessions of a user.
func (c *console) revokeSessions(ctx context.Context, req *adminRequest) (result submitResult, err error) {
	count := 0
	if text := req.form.Get("session"); text != "" {
		var id session.ID
		if id, err = session.ParseID(text); err == nil {
			_, err = c.service.RevokeSession(ctx, req.Call, id)
			count = 1
		}
		if session.CodeOf(err) == session.CodeNotFound {
			err = nil // it has already expired
		}
	} else {
		count, err = c.revokeUserSessions(ctx, req)
	}
	return submitResult{redirectTo: addRevokedCountParam(formReturnPath(req.form), count)}, err
}

func (c *console) revokeUserSessions(ctx context.Context, req *adminRequest) (count int, err error) {
	name, err := username.FoldOwner(req.form.Get("user"))
	if err != nil {
		return 0, err
	}
	self := name == req.admin.User
	revoked, err := c.service.RevokeUserSessions(ctx, req.Call, name, session.UserSessionFilter{ExceptCurrent: self})
	count = revoked.Count
	if err != nil || !req.form.Has("permanent") {
		return count, err
	}
	revoked, err = c.service.RevokeUserSessions(ctx, req.Call, name, session.UserSessionFilter{Permanent: true})
	return count + revoked.Count, contract.ErrRequestPartlyApplied(err, count, "some of the sessions were ended")
}

// addRevokedCountParam adds the number of revoked sessions to a return path, so that the page can report it.
func addRevokedCountParam(returnPath string, count int) string {
	path, query, _ := strings.Cut(returnPath, "?")
	form, err := protocol.ParseForm(query)
	if err != nil {
		return path
	}
	return path + "?" + queryWithParam(form, "ended", strconv.Itoa(count))
}

// ended returns the number that addRevokedCountParam has put into the request's URL, or 0.
func (req *adminRequest) ended() int {
	count, _ := strconv.Atoi(req.form.Get("ended"))
	return max(0, count)
}
