package api

import (
	"net/netip"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/session"
)

func decodeLogin(body []byte) (session.Login, error) {
	var l session.Login
	var password, clientIP, ends *string
	err := decodeMembers(body, "",
		text("user", &l.User),
		boolean("visitor", &l.Visitor),
		optional(text, "password", &password),
		text("policy", &l.Policy),
		boolean("permanent", &l.Permanent),
		optional(seconds, "idle_timeout_s", &l.IdleTimeout),
		optional(text, "ends", &ends),
		attributes("attributes", &l.Attributes),
		attributes("sealed_attributes", &l.Sealed),
		optional(text, "client_ip", &clientIP),
		text("user_agent", &l.UserAgent),
		text("label", &l.Label),
		optional(identity, "identity", &l.Identity),
	)
	if err != nil {
		return l, err
	}
	if l.Vouched = password == nil; !l.Vouched {
		l.Password = *password
	}
	if ends != nil {
		if l.Ends, err = session.ParseID(*ends); err != nil {
			return l, session.Invalid("ends", "must be the id of a session")
		}
	}
	l.ClientAddress, err = optionalAddress("client_ip", clientIP)
	return l, err
}

// identityMembers are whom an identity provider knows somebody as.
func identityMembers(i *session.Identity) []member {
	return []member{text("issuer", &i.Issuer), text("subject", &i.Subject), text("sid", &i.SID)}
}

func identity(name string, to *session.Identity) member {
	return member{name, func(v *jsonbody.Value) error {
		known := identityMembers(to)
		return v.Object(func(name string, v *jsonbody.Value) error { return storeMember(known, name, v) })
	}}
}

func decodeIdentityEnd(body []byte) (session.IdentityEnd, error) {
	var e session.IdentityEnd
	return e, decodeMembers(body, "issuer", identityMembers(&e.Identity)...)
}

func decodeDelegation(body []byte) (session.Delegation, error) {
	var d session.Delegation
	return d, decodeMembers(body, "label",
		text("label", &d.Label),
		optional(seconds, "idle_timeout_s", &d.IdleTimeout),
		text("user_agent", &d.UserAgent),
	)
}

func decodeProof(body []byte) (session.Proof, error) {
	var password *string
	if err := decodeMembers(body, "", optional(text, "password", &password)); err != nil || password == nil {
		return session.Proof{Vouched: true}, err
	}
	return session.Proof{Password: *password}, nil
}

func optionalAddress(field string, text *string) (netip.Addr, error) {
	if text == nil {
		return netip.Addr{}, nil
	}
	return parseAddress(field, *text)
}

func decodeAttributePatch(body []byte) (session.AttributePatch, error) {
	patch := make(session.AttributePatch)
	return patch, jsonbody.ReadObject(body, attributeInto(patch))
}

func decodeNewUser(body []byte) (session.NewUser, error) {
	var u session.NewUser
	err := decodeMembers(body, "user",
		text("user", &u.Name),
		text("password", &u.Password),
		roles("roles", &u.Roles),
		texts("policies", &u.Policies),
		boolean("disabled", &u.Disabled),
		boolean("md5_login", &u.MD5Login),
	)
	return u, err
}

func decodeUserChange(body []byte) (session.UserChange, error) {
	var ch session.UserChange
	err := decodeMembers(body, "",
		optional(text, "user", &ch.Name),
		optional(text, "password", &ch.Password),
		optional(text, "current_password", &ch.CurrentPassword),
		optional(roles, "roles", &ch.Roles),
		optional(texts, "policies", &ch.Policies),
		optional(boolean, "disabled", &ch.Disabled),
		optional(boolean, "md5_login", &ch.MD5Login),
		boolean("end_permanent", &ch.EndPermanent),
	)
	return ch, err
}

func decodePolicyChange(body []byte) (session.PolicyChange, error) {
	var ch session.PolicyChange
	var place, write, bind, format, device, onLimit *string
	err := decodeMembers(body, "",
		optional(seconds, "idle_timeout_s", &ch.IdleTimeout),
		optional(seconds, "absolute_lifetime_s", &ch.AbsoluteLifetime),
		optional(seconds, "touch_window_s", &ch.TouchWindow),
		optional(text, "attributes", &place),
		optional(text, "attributes_write", &write),
		optional(seconds, "inactivity_timeout_s", &ch.InactivityTimeout),
		optional(boolean, "no_tickle", &ch.NoTickle),
		optional(text, "bind_address", &bind),
		optional(boolean, "permanent_allowed", &ch.PermanentAllowed),
		optional(boolean, "longer_idle_allowed", &ch.LongerIdleAllowed),
		optional(seconds, "rotate_grace_s", &ch.RotateGrace),
		optional(text, "key_format", &format),
		optional(text, "device_bound", &device),
		optional(whole, "max_sessions_per_user", &ch.MaxSessionsPerUser),
		optional(whole, "max_sessions_per_address", &ch.MaxSessionsPerAddress),
		optional(whole, "max_sessions", &ch.MaxSessions),
		optional(text, "on_limit", &onLimit),
		optional(boolean, "single_session", &ch.SingleSession),
		optional(boolean, "permanent_counted", &ch.PermanentCounted),
	)
	if ch.TouchWindow != nil && *ch.TouchWindow == touchWindowDefault {
		*ch.TouchWindow = session.TouchWindowAuto
	}
	ch.Attributes = (*session.AttributesPlace)(place)
	ch.AttributesWrite, ch.OnLimit = (*session.AttributesWriter)(write), (*session.OnLimit)(onLimit)
	ch.DeviceBound = (*session.DeviceBinding)(device)
	ch.BindAddress, ch.KeyFormat = (*session.AddressBinding)(bind), (*session.KeyFormat)(format)
	return ch, err
}

func decodeLimitsChange(body []byte) (session.ClusterLimitsChange, error) {
	var ch session.ClusterLimitsChange
	var onLimit *string
	err := decodeMembers(body, "", optional(whole, "max_sessions", &ch.MaxSessions), optional(text, "on_limit", &onLimit))
	ch.OnLimit = (*session.OnLimit)(onLimit)
	return ch, err
}

func decodeNewMember(body []byte) (peerAddress string, err error) {
	err = decodeMembers(body, "peer_address", text("peer_address", &peerAddress))
	return peerAddress, err
}

func decodeLeaderTransfer(body []byte) (nodeID string, err error) {
	err = decodeMembers(body, "", text("id", &nodeID))
	return nodeID, err
}

func decodeNewApplication(body []byte) (session.Application, error) {
	var a session.Application
	var ch applicationChange
	err := decodeMembers(body, "name", append([]member{text("name", &a.Name)}, ch.members()...)...)
	return ch.over(a), err
}

// applicationChange is a merge patch of an application; nil fields stay.
type applicationChange struct {
	sessionPatterns                     *[]string
	policy, userField, people, eviction *string
	framework, profile                  *string
	maxMemoryBytes                      *int64
	scripts                             *bool
}

func decodeApplicationChange(body []byte) (applicationChange, error) {
	var ch applicationChange
	err := decodeMembers(body, "", ch.members()...)
	return ch, err
}

func (ch *applicationChange) members() []member {
	return []member{
		optional(texts, "session_patterns", &ch.sessionPatterns),
		optional(text, "policy", &ch.policy),
		optional(text, "framework", &ch.framework),
		optional(text, "profile", &ch.profile),
		optional(text, "user_field", &ch.userField),
		optional(text, "people", &ch.people),
		optional(integer64, "max_memory_bytes", &ch.maxMemoryBytes),
		optional(text, "eviction", &ch.eviction),
		optional(boolean, "scripts", &ch.scripts),
	}
}

func (ch *applicationChange) over(a session.Application) session.Application {
	setIfPresent(&a.SessionPatterns, ch.sessionPatterns)
	setIfPresent(&a.Policy, ch.policy)
	setIfPresent(&a.Framework, ch.framework)
	setIfPresent(&a.Profile, ch.profile)
	setIfPresent(&a.UserField, ch.userField)
	setIfPresent(&a.People, ch.people)
	setIfPresent(&a.MaxMemoryBytes, ch.maxMemoryBytes)
	setIfPresent(&a.Eviction, (*session.Eviction)(ch.eviction))
	if ch.scripts != nil {
		a.ScriptsDisabled = !*ch.scripts
	}
	return a
}

func setIfPresent[T any](to, from *T) {
	if from != nil {
		*to = *from
	}
}
