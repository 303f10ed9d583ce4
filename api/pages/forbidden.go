package pages

import (
	"context"
	"net/http"
	"net/url"

	"github.com/hydrastore/hydrastore/api/protocol"
)

// showForbidden tells a user whom forward auth has rejected with 403 who is logged in, and offers a logout.
func (p *pageHandler) showForbidden(
	ctx context.Context, r *protocol.Request, query url.Values,
) (protocol.Response, error) {
	checked, found, err := p.currentSession(ctx, r)
	if err != nil {
		return protocol.Response{}, err
	}
	v := p.newView(pageForbidden)
	v.LoggedIn = found
	v.User = checked.User
	v.ReturnTo = safeReturnPath(query)
	return p.templates.render(http.StatusForbidden, v), nil
}
