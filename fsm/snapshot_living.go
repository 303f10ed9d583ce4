package fsm

import (
	"github.com/hydrastore/hydrastore/session"
)

// Living lists sessions of the snapshot as events tell of them, without a Kind. It looks at n places behind the place
// after, which is 0 at first, and returns the last one. done = there are no more.
//
// Each session that it lists has its EventSessionEnded in the log behind the snapshot. Those whose time is over, but
// that have not been removed yet, are among them.
func (s *Snapshot) Living(after uint32, n int) (found []Event, last uint32, done bool) {
	last = after
	for ; n > 0 && last+1 < s.sessions.Len; n-- {
		last++
		if r := s.sessions.At(last); r.seq != 0 {
			if e, living := s.describe(r); living {
				found = append(found, e)
			}
		}
	}
	return found, last, last+1 >= s.sessions.Len
}

// describe gives what an event says of a session; false if a change of its user has killed it, and for the visitors of
// applications, of which no event tells.
func (s *Snapshot) describe(r *sessionRec) (e Event, living bool) {
	u := s.users.At(r.user)
	if u.disabled() || u.revoked != 0 && parseRevocations(s.encoder.blob(u.revoked)).of(r.permanent()).holds(r.seq) {
		return e, false
	}
	e = Event{
		User: string(s.encoder.blob(u.name)), Session: r.id, Number: r.number, Address: addressOf(r.address[:]),
		UserAgent: string(s.encoder.blob(r.agent)), Permanent: r.permanent(), Policy: s.encoder.policies[r.policy],
	}
	if r.ofApplication() {
		e.Application = s.encoder.userName(s.encoder.spaces[parseExtras(s.encoder.blob(r.extras)).space].of.user)
	}
	return e, e.Application == "" || e.User != e.Application+session.PeopleMark
}
