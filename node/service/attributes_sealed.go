package service

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// SealAttributes implements session.Sessions.
func (s *Service) SealAttributes(
	ctx context.Context,
	c session.Call,
	p session.AttributePatch,
	ifMatch *uint64,
) (session.Checked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	patch, err := p.Canonical(s.config.Attributes)
	if err != nil {
		return session.Checked{}, session.OfSealed(err)
	}
	id, err := s.calledID(ctx, c)
	if err != nil {
		return session.Checked{}, err
	}
	command := &fsmpb.PatchAttributes{IfVersion: ifMatch, Changes: changes(patch)}
	values := maps.Clone(session.Attributes(patch))
	maps.DeleteFunc(values, func(_ string, value json.RawMessage) bool { return session.IsDeletion(value) })
	if err := s.config.Attributes.CheckSealed(values); err != nil {
		return session.Checked{}, err
	}
	sealed, err := s.sealing.Seal(id, values)
	if err != nil {
		return session.Checked{}, err
	}
	for _, change := range command.Changes {
		if i := slices.IndexFunc(sealed, func(a *fsmpb.Attribute) bool { return a.Name == change.Name }); i >= 0 {
			change.Value = sealed[i].Value
		}
	}
	checked, err := s.patch(ctx, c, command)
	if errors.Is(err, errOtherPlacement) {
		return session.Checked{}, errSealLocal()
	}
	return checked, err
}

// carryOver adds to a log-in the sealed attributes of the same user's session in whose place it comes, as apply does
// with those in the clear: what is sealed opens in its own session only. The log-in's own win. Where that session's key
// opens nothing, nothing is carried. The credentials that it has in the clear are told apart, for the new session may
// keep them sealed. Apply refuses the log-in where either was changed since.
func (s *Service) carryOver(
	ctx context.Context,
	create *fsmpb.CreateSession,
	first firstAttributes,
) (firstAttributes, error) {
	create.CarriedDigest = nil
	if !takesAlong(create) || s.sealing.Held() == 0 && s.config.PlainCredentials {
		return first, nil
	}
	hash := session.KeyHash(create.Replaces)
	old, ok := s.fsm.SessionByKey(hash)
	if !ok { // perhaps made a moment ago at another node
		if _, err := s.core.Read(ctx, session.Call{}); err != nil {
			return first, session.AsError("read", err)
		}
		old, ok = s.fsm.SessionByKey(hash)
	}
	if !ok || !carriesOver(old, create.User, addressFrom(create.Address)) {
		return first, nil
	}
	digest := fsm.CarriedDigest(old.Attributes)
	create.CarriedDigest = digest[:]
	if _, own := first.sealed[session.CredentialsAttribute]; !own && !old.AttributesLocal {
		first.carried = attributes(old.Attributes)[session.CredentialsAttribute]
	}
	before, err := s.sealing.Open(old.ID, old.Attributes)
	if err != nil || before == nil {
		return first, err
	}
	maps.DeleteFunc(before, func(name string, _ json.RawMessage) bool {
		_, inTheClear := first.open[name]
		_, sealed := first.sealed[name]
		return inTheClear || sealed
	})
	first.taken = before
	return first, nil
}

// takesAlong tells whether a log-in may come in the place of a session: apply lets a permanent one replace none.
func takesAlong(create *fsmpb.CreateSession) bool {
	return len(create.Replaces) > 0 && !create.Permanent
}

// carriesOver tells, as apply does, whether a user's log-in at an address gets the attributes of the session in whose
// place it comes.
func carriesOver(old fsm.Record, user string, address netip.Addr) bool {
	return session.TakesAlong(user, old.User) && !old.Permanent &&
		(old.BindAddress != session.BindStrict || !addressMismatch(old, address))
}

// calledID finds the id of the called session, by which its values are sealed. A key that this node does not know may
// have been issued a moment ago at another one, or it is spent, and then this is a use of it.
func (s *Service) calledID(ctx context.Context, c session.Call) (session.ID, error) {
	key := c.Key
	if c.Subject != nil {
		key = c.Subject.Key
	}
	if record, ok := s.sessionOf(key); ok {
		return record.ID, nil
	}
	c.Consistency, c.MinIndex = session.Linearizable, ""
	t, err := s.target(ctx, c)
	if err != nil {
		return session.ID{}, err
	}
	return t.record.ID, nil
}
