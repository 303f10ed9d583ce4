package fsm

import (
	"io"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/fsm/internal/block"
	"github.com/hydrastore/hydrastore/fsm/internal/check"
	"github.com/hydrastore/hydrastore/fsm/internal/table"
	"github.com/hydrastore/hydrastore/session"
)

// The outline of a snapshot is its state without the bulk: plain keys, most sessions, and the users that are no more
// than a name. It suffices to decide whether the snapshot may be imported, and which of its sessions have ended.

// outlineRestorer builds an outline. It validates every record by itself, but cannot compare those that it omits with
// each other.
type outlineRestorer struct {
	snapshotRestorer
	omittedUser userSlot // stands for each omitted user; it is in no index
}

func restoreOutline(r io.Reader) (*outlineRestorer, error) {
	b := &outlineRestorer{snapshotRestorer: snapshotRestorer{state: emptyState(0, observers{})}}
	b.omittedUser = b.users.recs.Alloc(0)
	b.users.mutable(b.omittedUser).lastNumber = check.MaxCounter
	b.overrides = table.Decoders{
		block.Users:    b.restoreOrOmitUser,
		block.Sessions: b.restoreOrOmitSession,
		block.Keys:     table.NewDecoder(b.applications.CheckKeyRecord),
	}
	if err := b.readRecords(r); err != nil {
		return nil, err
	}
	b.sessions.lastSeq = b.lastSeq
	return b, nil
}

func (b *outlineRestorer) restoreOrOmitUser(record []byte) *session.Error {
	m, err := b.records.decodeUser(record)
	if err != nil {
		return err
	}
	hasRevocations := m.NotBefore != 0 || m.PermanentNotBefore != 0 || m.PurgeTurn != 0
	if m.User.Account != nil || m.User.SecondFactors != nil || hasRevocations {
		return b.restoreUser(record)
	}
	_, err = b.decodeUser(m.User, snapshotBounds)
	return err
}

// restoreOrOmitSession keeps the keys of applications, and the revoked session keys, whose bans are not stored yet.
func (b *outlineRestorer) restoreOrOmitSession(record []byte) *session.Error {
	_, n, err := b.decodeAnySession(record)
	if err != nil {
		return err
	}
	r := &n.rec
	isApplicationKey := b.users.applications[r.user] != nil && r.isPermanent() && !r.isDelegated()
	isBanPending := r.belongsToApplication() && b.users.isBulkRevoked(b.users.at(r.user), r)
	if isApplicationKey || isBanPending {
		return b.restoreSession(record)
	}
	b.retainSealKeys(n.attributes)
	return nil
}

// decodeAnySession decodes a session whose user may have been omitted. The message is valid until the next call.
func (b *outlineRestorer) decodeAnySession(record []byte) (*fsmpb.StoredSession, decodedSession, *session.Error) {
	m, err := b.records.decodeSession(record)
	if err != nil {
		return nil, decodedSession{}, err
	}
	user := b.users.find(m.Session.User)
	if user == 0 {
		user = b.omittedUser
	}
	n, err := b.decodeSessionOfUser(user, m.Session, snapshotBounds)
	n.rec.seq = m.Seq
	return m.Session, n, err
}
