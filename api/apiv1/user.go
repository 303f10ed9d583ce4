package apiv1

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromUserResult returns the model of one user.
func FromUserResult(u session.UserResult) User {
	m := fromUser(u.User)
	m.SessionsNode = u.Node
	return m
}

// ToDomain is the inverse of FromUserResult.
func (m User) ToDomain(meta session.ResponseMeta) session.UserResult {
	meta.Node = m.SessionsNode
	return session.UserResult{User: m.toDomain(), ResponseMeta: meta}
}

func fromUser(u session.User) User {
	return User{
		User: u.Name, Roles: nonNilSlice(u.Roles), Policies: nonNilSlice(u.Policies), Disabled: u.Disabled,
		MD5Login: u.MD5Login, Email: u.Email, Groups: u.Groups, Sites: u.Sites, Pin: Pin(u.Pin),
		HasPassword: u.HasPassword, Sessions: u.Sessions, CreatedAt: Timestamp(u.CreatedAt), Version: u.Version,
	}
}

func (m User) toDomain() session.User {
	return session.User{
		Name: m.User, Roles: m.Roles, Policies: m.Policies, Disabled: m.Disabled, MD5Login: m.MD5Login,
		HasPassword: m.HasPassword, Sessions: m.Sessions, CreatedAt: time.Time(m.CreatedAt), Version: m.Version,
		UserInfo: session.UserInfo{Email: m.Email, Groups: m.Groups}, Sites: m.Sites, Pin: session.Pin(m.Pin),
	}
}

// FromUserList returns the model of a page of users.
func FromUserList(l session.UserList) UserPage {
	return UserPage{Items: mapSlice(l.Items, fromUser), NextCursor: nilIfZero(l.NextCursor), SessionsNode: l.Node}
}

// ToDomain is the inverse of FromUserList.
func (m UserPage) ToDomain(meta session.ResponseMeta) session.UserList {
	meta.Node = m.SessionsNode
	return session.UserList{
		Items: mapSlice(m.Items, User.toDomain), NextCursor: valueOr(m.NextCursor, ""), ResponseMeta: meta,
	}
}

// FromNewUser returns the request body that creates a user.
func FromNewUser(u session.NewUser) NewUser {
	return NewUser{
		User: u.Name, Password: u.Password, Roles: u.Roles, Policies: u.Policies, Disabled: u.Disabled, MD5Login: u.MD5Login,
		Email: u.Email, Groups: u.Groups, Sites: u.Sites,
	}
}

// ToDomain is the inverse of FromNewUser.
func (m NewUser) ToDomain() session.NewUser {
	return session.NewUser{
		Name: m.User, Password: m.Password, Roles: m.Roles, Policies: m.Policies, Disabled: m.Disabled, MD5Login: m.MD5Login,
		UserInfo: session.UserInfo{Email: m.Email, Groups: m.Groups}, Sites: m.Sites,
	}
}

// FromUserChange returns the merge patch of a user. IfMatch travels in a header.
func FromUserChange(c session.UserChange) UserChange {
	m := UserChange{
		User: c.Name, Password: c.Password, CurrentPassword: c.CurrentPassword, Policies: c.Policies,
		Disabled: c.Disabled, MD5Login: c.MD5Login, RevokePermanent: nilIfZero(c.RevokePermanent), Email: c.Email,
	}
	if c.Groups != nil {
		m.Groups = new(nonNilSlice(*c.Groups))
	}
	if c.Sites != nil {
		m.Sites = new(nonNilSlice(*c.Sites))
	}
	if c.Roles != nil {
		m.Roles = new(nonNilSlice(*c.Roles))
	}
	return m
}

// ToDomain is the inverse of FromUserChange.
func (m UserChange) ToDomain() session.UserChange {
	return session.UserChange{
		Name: m.User, Password: m.Password, CurrentPassword: m.CurrentPassword, Roles: m.Roles, Policies: m.Policies,
		Disabled: m.Disabled, MD5Login: m.MD5Login, RevokePermanent: valueOr(m.RevokePermanent, false),
		Email: m.Email, Groups: m.Groups, Sites: m.Sites,
	}
}

// ToDomain converts the response to a reset of login throttling into a session.UnlockResult.
func (m Unlocked) ToDomain(meta session.ResponseMeta) session.UnlockResult {
	return session.UnlockResult{Count: m.Counters, ResponseMeta: meta}
}
