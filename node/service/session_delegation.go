package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Delegate implements session.Sessions.
func (s *Service) Delegate(ctx context.Context, c session.Call, d session.Delegation) (session.Issued, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	d, err := d.Normal()
	if err != nil {
		return session.Issued{}, err
	}
	c.Consistency, c.MinIndex = session.Linearizable, ""
	t, err := s.target(ctx, c)
	if err != nil {
		return session.Issued{}, err
	}
	id, err := session.NewID(s.config.Random)
	if err != nil {
		return session.Issued{}, session.ErrInternal("delegate session", err)
	}
	key, err := session.NewKeyFor(t.record.User, session.KeyNative, s.config.Random)
	if err != nil {
		return session.Issued{}, session.ErrInternal("delegate session", err)
	}
	parent, hash := t.presented.Key.Hash(), key.Hash()
	delegate := &fsmpb.DelegateSession{
		KeyHash: parent[:], Address: addressBytes(t.presented.Address), Caller: t.authority(), Validated: true,
		NewKeyHash: hash[:], Id: id[:], Label: d.Label, UserAgent: d.UserAgent,
	}
	if delegate.UserAgent == "" {
		delegate.UserAgent = session.CutUserAgent(t.presented.UserAgent)
	}
	if d.IdleTimeout != nil && *d.IdleTimeout != 0 {
		delegate.IdleMs = ptr(d.IdleTimeout.Milliseconds())
	}
	result, index, err := s.core.Submit(
		ctx,
		&fsmpb.Command{Kind: &fsmpb.Command_DelegateSession{DelegateSession: delegate}},
	)
	if err != nil {
		return session.Issued{}, err
	}
	r := fsm.RecordOf(result)
	return session.Issued{
		Key:        key.WithNumber(r.Number),
		Session:    view(r, s.core.NowMS()),
		Attributes: s.attributesOf(r),
		Meta:       s.core.WriteMeta(index),
	}, nil
}

// EndIdentity implements session.Sessions.
func (s *Service) EndIdentity(ctx context.Context, c session.Call, e session.IdentityEnd) (session.Revoked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	if err := e.ValidateEnd(); err != nil {
		return session.Revoked{}, err
	}
	p, err := s.writer(ctx, c, session.RoleAdmin, session.RoleService)
	if err != nil {
		return session.Revoked{}, err
	}
	subject, sid := e.SubjectHash(), e.SIDHash()
	end := &fsmpb.RevokeIdentity{
		Caller:      p.authority(false, fsmpb.Role_ROLE_SERVICE, fsmpb.Role_ROLE_ADMIN),
		SubjectHash: orNone(subject), SidHash: orNone(sid), TokenHash: orNone(e.Token),
	}
	if e.Token != (session.IdentityHash{}) {
		end.TokenExpiryMs = e.TokenEnd.UnixMilli()
	}
	for _, people := range e.People {
		of := session.Application{People: people}
		if person := of.Person(e.Subject); person != "" {
			end.RealmUsers = append(end.RealmUsers, person)
		}
	}
	var done session.Revoked
	for {
		result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeIdentity{RevokeIdentity: end}})
		if err != nil {
			return session.Revoked{}, session.ErrPartlyRevoked(err, done.Count)
		}
		done.Count += int(result.GetCount())
		if done.Meta = s.core.WriteMeta(index); !result.More {
			return done, nil
		}
	}
}

func orNone(h session.IdentityHash) []byte {
	if h == (session.IdentityHash{}) {
		return nil
	}
	return h[:]
}
