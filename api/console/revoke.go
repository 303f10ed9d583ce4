package console

import (
	"context"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/hydrastore/hydrastore/session"
)

// endView says what will end, before it does.
type endView struct {
	Session  *row   // the one that ends; nil = all of User
	User     string // "" = a visitor
	Sessions int    // of User
	More     bool   // there are more than Sessions
	Keys     int    // permanent sessions of User, which end only if that is wanted
	Node     string // the only server whose sessions are counted; "" = all are
	Self     bool   // User is the admin who asks, whose session in the console goes on
	ReturnTo string
}

// Disable is the command that keeps the user out; "" = no account of the cluster is meant.
func (e endView) Disable() string {
	if session.IsPerson(e.User) {
		return ""
	}
	return "hydrastore user disable " + argument(e.User)
}

var plainArgument = regexp.MustCompile(`^[\pL\pN_.@][\pL\pN_.@-]*$`)

// argument writes a name so that a shell takes it for nothing else, whoever has chosen it.
func argument(name string) string {
	if plainArgument.MatchString(name) {
		return name
	}
	quoted := "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	if strings.HasPrefix(name, "-") {
		return "-- " + quoted
	}
	return quoted
}

// askEnd answers GET end.
func (c *console) askEnd(ctx context.Context, v *visit) (any, error) {
	shown := endView{ReturnTo: returnPath(v.form)}
	if text := v.form.Get("session"); text != "" {
		id, err := session.ParseID(text)
		if err != nil {
			return nil, err
		}
		found, err := c.service.GetSession(ctx, v.Call, id)
		if err != nil {
			return nil, err
		}
		one := rowOf(found.Session, v, v.admin.At)
		shown.Session, shown.User = &one, one.User
		return shown, nil
	}
	name, err := session.FoldOwner(v.form.Get("user"))
	if err != nil {
		return nil, err
	}
	all, err := c.sessionsOf(ctx, v, name)
	shown.User, shown.Self, shown.More, shown.Node = name, name == v.admin.User, all.More, all.Node
	if shown.Sessions, shown.Keys = len(all.Sessions), len(all.Keys); shown.Self {
		shown.Sessions--
	}
	return shown, err
}

// end answers POST end: it ends one session, or all of a person.
func (c *console) end(ctx context.Context, v *visit) (to string, err error) {
	count := 0
	if text := v.form.Get("session"); text != "" {
		var id session.ID
		if id, err = session.ParseID(text); err == nil {
			_, err = c.service.RevokeSession(ctx, v.Call, id)
			count = 1
		}
		if session.CodeOf(err) == session.CodeNotFound {
			err = nil // it has ended by itself
		}
	} else {
		count, err = c.endUser(ctx, v)
	}
	return ended(returnPath(v.form), count), err
}

func (c *console) endUser(ctx context.Context, v *visit) (count int, err error) {
	name, err := session.FoldOwner(v.form.Get("user"))
	if err != nil {
		return 0, err
	}
	self := name == v.admin.User
	revoked, err := c.service.RevokeUserSessions(ctx, v.Call, name, session.UserSessions{ExceptCurrent: self})
	if count = revoked.Count; err != nil || !v.form.Has("permanent") {
		return count, err
	}
	revoked, err = c.service.RevokeUserSessions(ctx, v.Call, name, session.UserSessions{Permanent: true})
	return count + revoked.Count, err
}

// ended lets the page to which a form leads back say how many sessions have ended.
func ended(to string, count int) string {
	path, query, _ := strings.Cut(to, "?")
	form, err := url.ParseQuery(query)
	if err != nil {
		return path
	}
	return path + "?" + with(form, "ended", strconv.Itoa(count))
}
