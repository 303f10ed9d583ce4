package apiv1

import (
	"cmp"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromApplication returns the model of an application.
func FromApplication(a session.Application) Application {
	u := a.Usage
	return Application{
		Name: a.Name, Policy: a.Policy, UserField: a.UserField, Realm: a.Realm, Framework: a.Framework, Profile: a.Profile,
		SessionPatterns: nonNilSlice(a.SessionPatterns), MaxMemoryBytes: a.MaxMemoryBytes, Scripts: !a.ScriptsDisabled,
		Eviction: cmp.Or(a.Eviction, session.EvictAnonymous), Warnings: nonNilSlice(a.Warnings), Sessions: a.Sessions,
		Notes: nonNilSlice(a.Notes), CreatedAt: Timestamp(a.CreatedAt),
		Usage: ApplicationUsage{
			MemoryBytes: u.MemoryBytes, QuotaBytes: u.QuotaBytes, PlainKeys: u.PlainKeys, UserSessions: u.UserSessions,
			UnreadableSessions: u.UnreadableSessions, UsersRecognised: u.UsersRecognised,
			SessionsWithoutTTL: u.SessionsWithoutTTL, PlainKeyBytes: u.PlainKeyBytes, PlainKeyQuotaBytes: u.PlainKeyQuotaBytes,
			Incidents: mapSlice(u.Incidents, func(i session.Incident) Incident {
				return Incident{Kind: i.Kind, Detail: i.Detail, Count: i.Count, LastAt: Timestamp(i.LastAt)}
			}),
		},
	}
}

// ToDomain is the inverse of FromApplication. Usage lacks Databases, which only INFO on the Redis port reports.
func (m Application) ToDomain() session.Application {
	u := m.Usage
	return session.Application{
		Name: m.Name, Policy: m.Policy, UserField: m.UserField, Realm: m.Realm, Framework: m.Framework, Profile: m.Profile,
		SessionPatterns: m.SessionPatterns, MaxMemoryBytes: m.MaxMemoryBytes, ScriptsDisabled: !m.Scripts,
		Eviction: m.Eviction, Warnings: m.Warnings, Notes: m.Notes, Sessions: m.Sessions, CreatedAt: time.Time(m.CreatedAt),
		Usage: session.ApplicationUsage{
			MemoryBytes: u.MemoryBytes, QuotaBytes: u.QuotaBytes, PlainKeys: u.PlainKeys, UserSessions: u.UserSessions,
			UnreadableSessions: u.UnreadableSessions, UsersRecognised: u.UsersRecognised,
			SessionsWithoutTTL: u.SessionsWithoutTTL, PlainKeyBytes: u.PlainKeyBytes, PlainKeyQuotaBytes: u.PlainKeyQuotaBytes,
			Incidents: mapSlice(u.Incidents, func(i Incident) session.Incident {
				return session.Incident{Kind: i.Kind, Detail: i.Detail, Count: i.Count, LastAt: time.Time(i.LastAt)}
			}),
		},
	}
}

// FromApplications returns the model of all applications.
func FromApplications(all []session.Application) ApplicationPage {
	return ApplicationPage{Items: mapSlice(all, FromApplication)}
}

// ToDomain is the inverse of FromApplications.
func (m ApplicationPage) ToDomain() []session.Application {
	return mapSlice(m.Items, Application.ToDomain)
}

// FromIssuedApplication returns the model of an application with its key. The model holds the secret in clear.
func FromIssuedApplication(a session.ApplicationWithKey) IssuedApplication {
	return IssuedApplication{Application: FromApplication(a.Application), Key: a.Key.Reveal(), Address: a.Address}
}

// ToDomain is the inverse of FromIssuedApplication. A malformed key becomes the zero Key.
func (m IssuedApplication) ToDomain(meta session.ResponseMeta) session.ApplicationWithKey {
	key, _ := session.ParseKey(m.Key)
	return session.ApplicationWithKey{
		Application: m.Application.ToDomain(), Key: key, Address: m.Address, ResponseMeta: meta,
	}
}

// FromApplicationChange returns the merge patch for a change.
func FromApplicationChange(ch session.ApplicationChange) ApplicationChange {
	m := ApplicationChange{
		Policy: ch.Policy, UserField: ch.UserField, Realm: ch.Realm, Framework: ch.Framework, Profile: ch.Profile,
		MaxMemoryBytes: ch.MaxMemoryBytes, Scripts: negated(ch.ScriptsDisabled),
	}
	if ch.SessionPatterns != nil {
		m.SessionPatterns = new(nonNilSlice(*ch.SessionPatterns))
	}
	if ch.Eviction != nil {
		m.Eviction = new(cmp.Or(*ch.Eviction, session.EvictAnonymous))
	}
	return m
}

// ToDomain is the inverse of FromApplicationChange.
func (m ApplicationChange) ToDomain() session.ApplicationChange {
	return session.ApplicationChange{
		Policy: m.Policy, UserField: m.UserField, Realm: m.Realm, Framework: m.Framework, Profile: m.Profile,
		SessionPatterns: m.SessionPatterns, MaxMemoryBytes: m.MaxMemoryBytes, Eviction: m.Eviction,
		ScriptsDisabled: negated(m.Scripts),
	}
}

// negated returns the opposite of an optional flag, and nil for nil.
func negated(flag *bool) *bool {
	if flag == nil {
		return nil
	}
	return new(!*flag)
}

// FromNewApplication returns the request body that creates an application.
func FromNewApplication(a session.Application) NewApplication {
	c := FromApplicationChange(a.AsChange())
	return NewApplication{
		Name: a.Name, Policy: c.Policy, UserField: c.UserField, Realm: c.Realm, Framework: c.Framework, Profile: c.Profile,
		SessionPatterns: c.SessionPatterns, MaxMemoryBytes: c.MaxMemoryBytes, Eviction: c.Eviction, Scripts: c.Scripts,
	}
}

// ToDomain is the inverse of FromNewApplication.
func (m NewApplication) ToDomain() session.Application {
	return ApplicationChange{
		Policy: m.Policy, UserField: m.UserField, Realm: m.Realm, Framework: m.Framework, Profile: m.Profile,
		SessionPatterns: m.SessionPatterns, MaxMemoryBytes: m.MaxMemoryBytes, Eviction: m.Eviction, Scripts: m.Scripts,
	}.ToDomain().Apply(session.Application{Name: m.Name})
}
