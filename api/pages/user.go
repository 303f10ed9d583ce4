package pages

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// currentUser is the body of GET user. It has the values of the Remote- headers, without percent-encoding.
type currentUser struct {
	User   string   `json:"user"`
	Name   string   `json:"name"`
	Email  string   `json:"email"`
	Groups []string `json:"groups"`
}

// showUser handles GET user, for the scripts of a site. It is no use of the session, so polling keeps nobody logged in.
func (p *pageHandler) showUser(ctx context.Context, r *protocol.Request) (protocol.Response, error) {
	checked, found, err := p.currentSession(ctx, r)
	switch {
	case err != nil:
		return protocol.Response{}, err
	case !found:
		return protocol.Response{}, session.ErrUnauthenticated()
	case checked.GroupsExpired:
		return protocol.Response{}, contract.ErrReauthenticationRequired()
	}
	return jsonResponse(http.StatusOK, currentUser{
		User: checked.User, Name: checked.DisplayName, Email: checked.Email, Groups: append([]string{}, checked.Groups...),
	}), nil
}

func userErrorResponse(f protocol.Failure) protocol.Response {
	r := jsonResponse(f.Status, map[string]session.Code{"code": f.Public.Code})
	if f.Status == http.StatusUnauthorized {
		r.Header = http.Header{"WWW-Authenticate": {bearerChallenge}}
	}
	return r
}

func jsonResponse(status int, value any) protocol.Response {
	body, err := json.Marshal(value)
	return protocol.Response{Status: status, ContentType: "application/json", Body: body, Operation: pageUser, Err: err}
}
