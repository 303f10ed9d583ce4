package apiv1

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromActivity returns the model of the login and logout counts of the last day.
func FromActivity(a session.Activity) Activity {
	return Activity{StepS: CeilSeconds(a.Step), Items: mapSlice(a.Steps, func(s session.ActivityStep) ActivityStep {
		return ActivityStep{
			Begin: Timestamp(s.Begin), Logins: s.Logins, FailedLogins: s.Rejected, Ended: s.Ends, Sessions: s.Sessions,
		}
	})}
}

// ToDomain is the inverse of FromActivity.
func (m Activity) ToDomain(meta session.ResponseMeta) session.Activity {
	steps := mapSlice(m.Items, func(s ActivityStep) session.ActivityStep {
		return session.ActivityStep{
			Begin: time.Time(s.Begin), Logins: s.Logins, Rejected: s.FailedLogins, Ends: s.Ended, Sessions: s.Sessions,
		}
	})
	return session.Activity{Step: time.Duration(m.StepS) * time.Second, Steps: steps, ResponseMeta: meta}
}

// FromHistory returns the model of a page of the audit log.
func FromHistory(h session.HistoryPage) History {
	items := mapSlice(h.Events, func(e session.HistoryEvent) HistoryEvent {
		return HistoryEvent{
			Time: Timestamp(e.Time), Event: e.Kind, Message: e.Description, User: e.User, SessionID: e.Session, Number: e.Number,
			Policy: e.Policy, ClientIP: e.ClientAddress, UserAgent: e.UserAgent, Method: e.Method, Cause: e.Cause,
			Reason: e.Reason, Actor: e.Actor, ActorIP: e.ActorAddress,
		}
	})
	return History{
		Items: items, NextCursor: nilIfZero(h.Next), ReadBackTo: Timestamp(h.ReadBackTo), Audited: !h.Off,
		LeaderOnly: h.LeaderOnly, Lagging: h.Lagging,
	}
}

// ToDomain is the inverse of FromHistory.
func (m History) ToDomain() session.HistoryPage {
	events := mapSlice(m.Items, func(e HistoryEvent) session.HistoryEvent {
		return session.HistoryEvent{
			Time: time.Time(e.Time), Kind: e.Event, Description: e.Message, User: e.User, Session: e.SessionID, Number: e.Number,
			Policy: e.Policy, ClientAddress: e.ClientIP, UserAgent: e.UserAgent, Method: e.Method, Cause: e.Cause,
			Reason: e.Reason, Actor: e.Actor, ActorAddress: e.ActorIP,
		}
	})
	return session.HistoryPage{
		Events: events, Next: valueOr(m.NextCursor, ""), ReadBackTo: time.Time(m.ReadBackTo), Off: !m.Audited,
		LeaderOnly: m.LeaderOnly, Lagging: m.Lagging,
	}
}
