package rest

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/session"
)

// Sessions use a hand-written encoder because they make up nearly all responses of a busy node. A test compares it with
// the generated models.

// appendSession appends the members of s, without braces.
func appendSession(b []byte, s *session.Session) []byte {
	b = append(b, `"id":"`...)
	b = s.ID.AppendTo(b)
	b = append(b, `","number":`...)
	b = strconv.AppendUint(b, s.Number, 10)
	b = append(b, `,"user":`...)
	b = appendString(b, s.User)
	b = append(b, `,"policy":`...)
	b = appendString(b, s.Policy)
	b = append(b, `,"created_at":`...)
	b = apiv1.Timestamp(s.CreatedAt).AppendTo(b)
	b = append(b, `,"last_used_at":`...)
	b = apiv1.Timestamp(s.LastUsedAt).AppendTo(b)
	b = append(b, `,"expires_at":`...)
	b = apiv1.Timestamp(s.ExpiresAt).AppendTo(b)
	b = append(b, `,"idle_timeout_s":`...)
	b = apiv1.IdleTimeoutSeconds(s).AppendTo(b)
	b = append(b, `,"permanent":`...)
	b = strconv.AppendBool(b, s.Permanent)
	b = append(b, `,"prompt":`...)
	b = strconv.AppendBool(b, s.Prompt)
	if s.ClientAddress.IsValid() {
		b = append(b, `,"client_ip":"`...)
		b = s.ClientAddress.AppendTo(b)
		b = append(b, '"')
	}
	if s.UserAgent != "" {
		b = append(b, `,"user_agent":`...)
		b = appendString(b, s.UserAgent)
	}
	b = append(b, `,"attributes_version":`...)
	b = strconv.AppendUint(b, s.AttributesVersion, 10)
	b = append(b, `,"auth_time":`...)
	b = apiv1.Timestamp(s.AuthTime).AppendTo(b)
	b = appendStrings(append(b, `,"methods":`...), s.Methods)
	if s.Application != "" {
		b = appendString(append(b, `,"application":`...), s.Application)
	}
	if s.Anonymous {
		b = append(b, `,"anonymous":true`...)
	}
	if s.Label != "" {
		b = appendString(append(b, `,"label":`...), s.Label)
	}
	if !s.Parent.IsZero() {
		b = appendString(append(b, `,"parent_id":`...), s.Parent.String())
	}
	if s.DeviceBound {
		b = append(b, `,"device_bound":true`...)
	}
	if s.Audience != session.AudienceAPI {
		b = appendString(append(b, `,"audience":`...), string(s.Audience))
	}
	return b
}

func appendCheckResult(b []byte, s *session.CheckResult) []byte {
	b = append(b, '{')
	b = appendSession(b, &s.Session)
	b = appendStrings(append(b, `,"roles":`...), s.Roles)
	if s.Email != "" {
		b = appendString(append(b, `,"email":`...), s.Email)
	}
	if len(s.Groups) > 0 {
		b = appendStrings(append(b, `,"groups":`...), s.Groups)
	}
	if s.GroupsExpired {
		b = append(b, `,"groups_expired":true`...)
	}
	b = append(b, `,"rotate":`...)
	b = strconv.AppendBool(b, s.Rotate)
	b = append(b, `,"attributes":`...)
	b = appendAttributes(b, s.Attributes)
	b = appendSealedAttributes(b, s.Sealed)
	return append(b, '}')
}

// appendIssuedSession is the only encoder that writes a session key.
func appendIssuedSession(b []byte, s *session.IssuedSession) []byte {
	b = append(b, `{"key":`...)
	b = appendString(b, s.Key.Reveal())
	if s.Registration != "" {
		b = appendString(append(b, `,"device_registration":`...), s.Registration)
	}
	if s.CookieLifetime != 0 {
		b = strconv.AppendInt(append(b, `,"cookie_max_age_s":`...), int64(apiv1.CeilSeconds(s.CookieLifetime)), 10)
	}
	b = append(b, ',')
	b = appendSession(b, &s.Session)
	b = append(b, `,"attributes":`...)
	b = appendAttributes(b, s.Attributes)
	b = appendSealedAttributes(b, s.Sealed)
	return append(b, '}')
}

func appendSessionList(b []byte, list *session.SessionList) []byte {
	b = append(b, `{"items":[`...)
	for i := range list.Items {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, '{')
		b = appendSession(b, &list.Items[i])
		b = append(b, '}')
	}
	b = append(b, `],"next_cursor":`...)
	if list.NextCursor == "" {
		b = append(b, "null"...)
	} else {
		b = appendString(b, list.NextCursor)
	}
	if list.Node != "" {
		b = appendString(append(b, `,"sessions_node":`...), list.Node)
	}
	return append(b, '}')
}

// appendSealedAttributes appends the sealed_attributes member unless it is empty.
func appendSealedAttributes(b []byte, sealed session.Attributes) []byte {
	if len(sealed) == 0 {
		return b
	}
	return appendAttributes(append(b, `,"sealed_attributes":`...), sealed)
}

// appendAttributes appends the values verbatim: the service stores canonical JSON.
func appendAttributes(b []byte, attributes session.Attributes) []byte {
	b = append(b, '{')
	switch len(attributes) {
	case 0:
	case 1:
		for name, value := range attributes {
			b = appendAttribute(b, name, value)
		}
	default:
		for i, name := range slices.Sorted(maps.Keys(attributes)) {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendAttribute(b, name, attributes[name])
		}
	}
	return append(b, '}')
}

func appendAttribute(b []byte, name string, value json.RawMessage) []byte {
	b = appendString(b, name)
	b = append(b, ':')
	return append(b, value...)
}

func appendStrings[S ~string](b []byte, items []S) []byte {
	b = append(b, '[')
	for i, item := range items {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendString(b, string(item))
	}
	return append(b, ']')
}

// appendString appends a JSON string.
func appendString(b []byte, text string) []byte {
	b = append(b, '"')
	from := 0
	for i := 0; i < len(text); {
		c := text[i]
		if c < utf8.RuneSelf {
			if c < ' ' || c == '"' || c == '\\' {
				b = append(b, text[from:i]...)
				b = appendEscape(b, c)
				from = i + 1
			}
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		if r == utf8.RuneError && size == 1 {
			b = append(b, text[from:i]...)
			b = utf8.AppendRune(b, utf8.RuneError)
			from = i + 1
		}
		i += size
	}
	b = append(b, text[from:]...)
	return append(b, '"')
}

func appendEscape(b []byte, c byte) []byte {
	const hex = "0123456789abcdef"
	if c == '"' || c == '\\' {
		return append(b, '\\', c)
	}
	return append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&0xf])
}
