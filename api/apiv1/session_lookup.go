package apiv1

import (
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// FromSessionLookup returns the model of a lookup and a page of its history.
func FromSessionLookup(l session.SessionLookup, history session.HistoryPage) SessionLookup {
	return SessionLookup{
		Profile: l.Profile, History: FromHistory(history),
		KeyFingerprints: mapSlice(l.Fingerprints, func(f session.KeyFingerprint) string { return string(f) }),
		Bans: mapSlice(l.Bans, func(b session.KeyBan) KeyBan {
			return KeyBan{User: b.User, TTLS: int64(b.TTL / time.Second)}
		}),
		Keys: mapSlice(l.Keys, func(k session.StoredKey) StoredKey {
			return StoredKey{
				Database: k.Database, SessionID: k.Session, User: k.User, Unreadable: k.Unreadable, Type: k.Type,
				Bytes: k.Bytes, TTLS: int64(k.TTL / time.Second), Fields: nonNilSlice(k.Fields),
			}
		}),
	}
}

// ToDomain is the inverse of FromSessionLookup.
func (m SessionLookup) ToDomain() (session.SessionLookup, session.HistoryPage) {
	return session.SessionLookup{
		Profile:      m.Profile,
		Fingerprints: mapSlice(m.KeyFingerprints, func(f string) session.KeyFingerprint { return session.KeyFingerprint(f) }),
		Bans: mapSlice(m.Bans, func(b KeyBan) session.KeyBan {
			return session.KeyBan{User: b.User, TTL: time.Duration(b.TTLS) * time.Second}
		}),
		Keys: mapSlice(m.Keys, func(k StoredKey) session.StoredKey {
			return session.StoredKey{
				Database: k.Database, Session: k.SessionID, User: k.User, Unreadable: k.Unreadable, Type: k.Type,
				Bytes: k.Bytes, TTL: time.Duration(k.TTLS) * time.Second, Fields: k.Fields,
			}
		}),
	}, m.History.ToDomain()
}
