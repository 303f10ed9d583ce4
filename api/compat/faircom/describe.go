package faircom

import (
	"encoding/json"
	"encoding/json/jsontext"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/jsonbody"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/username"
	"github.com/hydrastore/hydrastore/session"
)

// permanentIdleSeconds is what a permanent session reports as its idle timeout.
const permanentIdleSeconds = -1

// timestampLayout is FairCom's format: no zone (UTC here) and no fractional seconds.
const timestampLayout = "2006-01-02T15:04:05"

// sessionDescription is a session with FairCom's member names and order.
type sessionDescription struct {
	AuthToken                    string          `json:"authToken"`
	SessionID                    string          `json:"sessionId"` // our extension: identifies sessions whose token is not returned
	Username                     string          `json:"username"`
	Description                  json.RawMessage `json:"description,omitempty"`
	DefaultDatabaseName          json.RawMessage `json:"defaultDatabaseName"`
	DefaultOwnerName             json.RawMessage `json:"defaultOwnerName"`
	DefaultBinaryFormat          json.RawMessage `json:"defaultBinaryFormat"`
	DefaultVariantFormat         json.RawMessage `json:"defaultVariantFormat,omitempty"`
	DefaultResponseOptions       json.RawMessage `json:"defaultResponseOptions"`
	IdleConnectionTimeoutSeconds int64           `json:"idleConnectionTimeoutSeconds"`
	IdleCursorTimeoutSeconds     json.RawMessage `json:"idleCursorTimeoutSeconds"`
	DefaultAPI                   json.RawMessage `json:"defaultApi"`
	DefaultDebug                 json.RawMessage `json:"defaultDebug"`
	TransformBufferInitialBytes  int             `json:"transformBufferInitialBytes"`
	PermanentSession             bool            `json:"permanentSession"`
	Start                        string          `json:"sessionStartTimestamp"`
	LastAccessed                 string          `json:"sessionLastAccessedTimestamp"`
	DefaultRetentionPolicy       string          `json:"defaultRetentionPolicy"`
	DefaultRetentionUnit         string          `json:"defaultRetentionUnit"`
	DefaultRetentionPeriod       int             `json:"defaultRetentionPeriod"`
	Hostname                     string          `json:"hostname"`
	HostUUID                     string          `json:"hostUuid"`
	HostIPAddresses              []string        `json:"hostIpAddresses"`
	HostServerNamePort           string          `json:"hostServerNamePort"`
	HostSQLPort                  int             `json:"hostSQLPort"`
	ServerVersion                string          `json:"serverVersion,omitempty"`
}

// describeSession converts a session. token is "" unless the request presented it, because tokens are not stored.
func (h *handler) describeSession(s session.Session, token string) sessionDescription {
	d, host := h.config.Defaults, h.config.Host
	setting := func(name string, byDefault any) json.RawMessage {
		if kept, found := s.Reserved[settingPrefix+name]; found {
			return kept
		}
		if byDefault == nil {
			return nil
		}
		text, _ := json.Marshal(byDefault) // cannot fail: the value is a string, a number, or a struct of strings
		return text
	}
	idle := int64(s.IdleTimeout / time.Second)
	if s.Permanent {
		idle = permanentIdleSeconds
	}
	return sessionDescription{
		AuthToken: token, SessionID: s.ID.String(), Username: upperUserName(s.User), PermanentSession: s.Permanent,

		Description:                  setting(settingDescription, nil),
		DefaultDatabaseName:          setting("defaultDatabaseName", d.DatabaseName),
		DefaultOwnerName:             setting("defaultOwnerName", d.OwnerName),
		DefaultBinaryFormat:          setting("defaultBinaryFormat", d.BinaryFormat),
		DefaultVariantFormat:         setting("defaultVariantFormat", nil),
		DefaultResponseOptions:       setting(settingResponseOptions, d.ResponseOptions),
		IdleConnectionTimeoutSeconds: idle,
		IdleCursorTimeoutSeconds:     setting(settingCursorTimeout, d.IdleCursorTimeoutSeconds),
		DefaultAPI:                   setting("defaultApi", d.API),
		DefaultDebug:                 setting("defaultDebug", d.Debug),

		Start: s.CreatedAt.UTC().Format(timestampLayout), LastAccessed: s.LastUsedAt.UTC().Format(timestampLayout),
		DefaultRetentionPolicy: d.RetentionPolicy, DefaultRetentionUnit: d.RetentionUnit,
		DefaultRetentionPeriod: d.RetentionPeriod,
		Hostname:               host.Name, HostUUID: host.UUID, HostIPAddresses: append([]string{}, host.Addresses...),
		HostServerNamePort: host.ServerNamePort, HostSQLPort: host.SQLPort, ServerVersion: h.config.Version,
	}
}

// descriptionBytes estimates the memory that the description of a session keeps.
func descriptionBytes(s session.Session) int {
	bytes := 1 << 10 // the struct in a slice that doubles, and the defaults
	for _, setting := range s.Reserved {
		bytes += len(setting)
	}
	return bytes
}

// upperUserName upper-cases a user name as FairCom does, unless the result would normalize to a different user name.
func upperUserName(name string) string {
	upperName := strings.ToUpper(name)
	if folded, err := username.Fold(upperName); err != nil || folded != name {
		return name
	}
	return upperName
}

type sessionListResult struct {
	Sessions []sessionDescription `json:"sessions"`
}

func describeSessions(c *actionCall) (any, error) {
	var tokens []string
	listed := false
	fields := map[string]func(*jsonbody.Value) error{"authTokens": func(v *jsonbody.Value) (err error) {
		if v.Kind() == jsontext.KindNull {
			return nil
		}
		listed = true
		tokens, err = v.Strings(MaxTokensDescribed)
		return err
	}}
	if err := c.envelope.parseParams(fields, joinFieldNames(fields)); err != nil {
		return nil, err
	}
	caller, err := c.authenticateAndTouchSession()
	if err != nil {
		return nil, err
	}
	if listed {
		return c.describeSessionsByToken(caller, tokens)
	}
	return c.describeAllSessions(caller)
}

func listSessions(c *actionCall) (any, error) {
	if err := c.requireNoParams(); err != nil {
		return nil, err
	}
	caller, err := c.authenticateAndTouchSession()
	if err != nil {
		return nil, err
	}
	return c.describeAllSessions(caller)
}

// describeSessionsByToken returns the sessions of the valid tokens that the caller may see.
func (c *actionCall) describeSessionsByToken(caller session.CheckResult, tokens []string) (any, error) {
	all := sessionListResult{Sessions: []sessionDescription{}}
	for i, token := range tokens {
		if slices.Contains(tokens[:i], token) {
			continue
		}
		key, err := session.ParseKey(token)
		if err != nil {
			continue
		}
		other := c.Call
		other.Key = key
		checked, err := c.service.Peek(c.ctx, other)
		switch {
		case session.CodeOf(err) == session.CodeUnauthenticated:
		case err != nil:
			return nil, err
		case checked.User == caller.User || isAdmin(caller):
			if err := c.reserveMemory(descriptionBytes(checked.Session)); err != nil {
				return nil, err
			}
			all.Sessions = append(all.Sessions, c.describeSession(checked.Session, token))
		}
	}
	return all, nil
}

// describeAllSessions returns all sessions for an admin, and the caller's sessions otherwise. Temporary sessions come
// first.
func (c *actionCall) describeAllSessions(caller session.CheckResult) (any, error) {
	all := sessionListResult{Sessions: []sessionDescription{}}
	for _, permanent := range []bool{false, true} {
		filter := session.Filter{Policy: contract.PresetFairCom, Permanent: permanent}
		if !isAdmin(caller) {
			filter.User = caller.User
		}
		if err := c.appendMatchingSessions(caller, filter, &all); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (c *actionCall) appendMatchingSessions(
	caller session.CheckResult, filter session.Filter, all *sessionListResult,
) error {
	page := session.PageRequest{Limit: session.MaxPageSize}
	for {
		list, err := c.service.ListSessions(c.ctx, c.Call, filter, page)
		if err != nil {
			return err
		}
		for _, s := range list.Items {
			if len(all.Sessions) == MaxSessionsListed {
				c.warnings = append(
					c.warnings,
					responseWarning{
						codeTooLarge, "there are more sessions than fit in one response; GET /v1/sessions pages through all of them",
					},
				)
				return nil
			}
			token := ""
			if s.ID == caller.ID {
				token = *c.envelope.authToken
			}
			all.Sessions = append(all.Sessions, c.describeSession(s, token))
		}
		if page.Cursor = list.NextCursor; page.Cursor == "" {
			return nil
		}
	}
}

func isAdmin(c session.CheckResult) bool { return slices.Contains(c.Roles, session.RoleAdmin) }
