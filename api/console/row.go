package console

import (
	"cmp"
	"slices"
	"time"

	"github.com/hydrastore/hydrastore/api/internal/agent"
	"github.com/hydrastore/hydrastore/session"
)

// row is a session in a list.
type row struct {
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
	userAgent           string
}

// UserAgent returns the full User-Agent string.
func (r row) UserAgent() string { return r.userAgent }

func rowOf(s session.Session, v *adminRequest, now time.Time) row {
	r := row{
		ID: s.ID.String(), User: s.User, Label: s.Label, Application: s.Application, Policy: s.Policy,
		Created: displayTime{s.CreatedAt, now}, Used: displayTime{s.LastUsedAt, now}, Permanent: s.Permanent,
		Program: !s.Parent.IsZero(), Current: s.ID == v.admin.ID, userAgent: s.UserAgent, Back: v.pageURL,
	}
	if s.Anonymous {
		r.User = ""
	}
	r.Client = clientOf(s.UserAgent)
	if s.ClientAddress.IsValid() {
		r.Address = s.ClientAddress.String()
	}
	return r
}

func clientOf(userAgent string) string {
	browser, system, program := agent.Describe(userAgent)
	if browser != "" && system != "" {
		return browser + " on " + system
	}
	return cmp.Or(browser, program)
}

// rowsOf converts sessions to rows.
func rowsOf(all []session.Session, v *adminRequest, now time.Time) []row {
	rows := make([]row, len(all))
	for i, s := range all {
		rows[i] = rowOf(s, v, now)
	}
	return rows
}

func byLastUse(a, b row) int { return b.Used.Compare(a.Used.Time) }

func sortByLastUse(rows []row) []row {
	slices.SortStableFunc(rows, byLastUse)
	return rows
}
