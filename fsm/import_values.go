package fsm

import (
	"bytes"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/keyspace"
	"github.com/hydrastore/hydrastore/session"
)

// Applications and their sessions in the records of a restore.

func (a *application) moved() *fsmpb.StoredApplication {
	return &fsmpb.StoredApplication{
		Settings: SettingsToProto(a.Application), Salt: bytes.Clone(a.salt[:]), CreatedMs: a.CreatedAt.UnixMilli(),
		Generation: a.generation, Reclassifying: a.reclassifying,
	}
}

// parseMovedApplication validates an application from a snapshot or a backup.
func (s *state) parseMovedApplication(name string, m *fsmpb.StoredApplication) (a *application, ok bool) {
	a = newApplication(name, m.Settings, m.CreatedMs)
	a.generation, a.reclassifying = max(m.Generation, 1), m.Reclassifying
	return a, len(m.Salt) == copy(a.salt[:], m.Salt) && len(m.Salt) == len(a.salt) && m.CreatedMs >= 0 &&
		len(s.users.applications) < session.MaxApplications && s.canBeApplication(a)
}

// movedValue copies out what an application keeps in a session.
func (s *state) movedValue(x extras) *fsmpb.StoredValue {
	in, blob := s.sessions.spaces[x.space], bytes.Clone(s.arena.Get(x.value))
	return &fsmpb.StoredValue{Application: in.of.Name, Database: uint32(in.database), Prefix: in.prefix, Value: blob}
}

// parseMovedValue judges what makes a session an application's; field says what is wrong.
func (s *state) parseMovedValue(m *fsmpb.StoredSession, n *importedSession) (field string) {
	v := m.Value
	n.in = space{of: s.findApplication(v.Application), database: uint8(v.Database), prefix: v.Prefix}
	n.value = v.Value
	switch {
	case n.in.of == nil:
		return "application"
	case v.Database >= keyspace.Databases || len(v.Prefix) > session.MaxPrefixBytes:
		return "prefix"
	case !validValue(n.value) || m.AttributesVersion > s.version:
		return "value"
	case n.in.of.tables[v.Database].Get(n.rec.key) != nil:
		return "key_hash"
	case n.rec.flags&^sessionOwnIdle != 0 || len(m.Attributes) > 0 || m.Node != "" || len(m.Retired) > 0:
		return "value"
	}
	n.rec.flags |= sessionOfApplication
	return ""
}
