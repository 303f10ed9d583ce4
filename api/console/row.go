package console

import (
	"cmp"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/agent"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// sessionRow is a session in a list.
type sessionRow struct {
	ID   string
	User string // "" = anonymous
	// Client describes the user agent, such as "Firefox on Linux"; "" = unknown. Label is the user's name for the session.
	Client, Label       string
	Application, Policy string
	Address             string // "" = unknown
	Created, Used       displayTime
	Permanent           bool
	Program             bool   // a delegated session, which ends with its parent
	Current             bool   // the session viewing the page
	Back                string // URL of the page that lists it
	Site                string // the protected site at which the key is valid; "" = none
	ApplicationKey      bool   // the key of an application for the Redis protocol
	Revocable           bool   // the admin's roles allow to revoke it
	userAgent           string
}

// UserAgent returns the full User-Agent string.
func (r sessionRow) UserAgent() string { return r.userAgent }

func newSessionRow(s session.Session, req *adminRequest, now time.Time) sessionRow {
	r := sessionRow{
		ID: s.ID.String(), User: s.User, Label: s.Label, Application: s.Application, Policy: s.Policy,
		Created: displayTime{s.CreatedAt, now}, Used: displayTime{s.LastUsedAt, now}, Permanent: s.Permanent,
		Program: !s.Parent.IsZero(), Current: s.ID == req.admin.ID, userAgent: s.UserAgent, Back: req.pageURL,
	}
	r.Site, _ = s.Audience.Site()
	r.ApplicationKey, r.Revocable = s.Audience == session.AudienceRedis, req.can(req.scopeToRevoke(s.User))
	if r.ApplicationKey && s.Application == "" { // its account has role service
		r.Revocable = req.can(contract.ScopeAdmin)
	}
	if s.Anonymous {
		r.User = ""
	}
	r.Client = describeUserAgent(s.UserAgent)
	if s.ClientAddress.IsValid() {
		r.Address = s.ClientAddress.String()
	}
	return r
}

func describeUserAgent(userAgent string) string {
	browser, system, program := agent.ParseUserAgent(userAgent)
	if browser != "" && system != "" {
		return browser + " on " + system
	}
	return cmp.Or(browser, program)
}

// newSessionRows converts sessions to rows.
func newSessionRows(all []session.Session, req *adminRequest, now time.Time) []sessionRow {
	rows := make([]sessionRow, len(all))
	for i, s := range all {
		rows[i] = newSessionRow(s, req, now)
	}
	return rows
}

func compareLastUse(a, b sessionRow) int { return b.Used.Compare(a.Used.Time) }

func sortByLastUse(rows []sessionRow) []sessionRow {
	slices.SortStableFunc(rows, compareLastUse)
	return rows
}
