package service

import (
	"context"
	"errors"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Check implements session.Sessions.
func (s *Service) Check(ctx context.Context, c session.Call) (session.Checked, error) {
	return s.check(ctx, c, true)
}

// Look implements session.Sessions.
func (s *Service) Look(ctx context.Context, c session.Call) (session.Checked, error) {
	return s.check(ctx, c, false)
}

func (s *Service) check(ctx context.Context, c session.Call, use bool) (session.Checked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	t, err := s.target(ctx, c)
	if err != nil {
		return session.Checked{}, err
	}
	if err := s.recentlyProved(c, t); err != nil {
		return session.Checked{}, err
	}
	meta := s.core.ReadMeta(c, t.principal.point)
	if !use || !t.principal.extends() {
		return s.shown(*t.record, meta, t.maySeeSealed())
	}
	return s.used(ctx, t, false)
}

// Touch implements session.Sessions.
func (s *Service) Touch(ctx context.Context, c session.Call) (session.Checked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	c.Consistency, c.MinIndex = session.Linearizable, ""
	t, err := s.target(ctx, c)
	if err != nil {
		return session.Checked{}, err
	}
	return s.used(ctx, t, true)
}

// used counts a use, or a tickle, and answers with the state after it.
func (s *Service) used(ctx context.Context, t *target, tickle bool) (session.Checked, error) {
	r, index, err := s.useTarget(ctx, t, tickle)
	if err != nil {
		return session.Checked{}, err
	}
	return s.shown(r, s.core.WriteMeta(index), t.maySeeSealed())
}

// PatchAttributes implements session.Sessions.
func (s *Service) PatchAttributes(
	ctx context.Context,
	c session.Call,
	p session.AttributePatch,
	ifMatch *uint64,
) (session.Checked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	patch, err := p.Canonical(s.config.Attributes)
	if err != nil {
		return session.Checked{}, err
	}
	local, err := s.isLocal(ctx, c)
	if err != nil {
		return session.Checked{}, err
	}
	for range termDraws { // what this node knows of the policy may be of a moment ago
		var checked session.Checked
		if local {
			checked, err = s.patchLocal(ctx, c, patch, ifMatch)
		} else {
			checked, err = s.patch(ctx, c, &fsmpb.PatchAttributes{IfVersion: ifMatch, Changes: changes(patch)})
		}
		if !errors.Is(err, errOtherPlacement) {
			return checked, err
		}
		local = !local
	}
	return session.Checked{}, errPlaceChanges()
}

// attributeQuota tells the log how many bytes a session's attributes may have, as this node is set; 0 = by default.
func (s *Service) attributeQuota() uint32 {
	if s.config.Attributes.AllBytes == session.DefaultAttributesBytes {
		return 0
	}
	return uint32(s.config.Attributes.AllBytes)
}

// patch addresses and writes a patch of the called session. errOtherPlacement: its attributes are not in the log.
func (s *Service) patch(ctx context.Context, c session.Call, command *fsmpb.PatchAttributes) (session.Checked, error) {
	openSealed, err := s.addressPatch(ctx, c, command)
	if err != nil {
		return session.Checked{}, err
	}
	command.MaxAttributesBytes = s.attributeQuota()
	if err := s.sealCredentials(ctx, c, command); err != nil {
		return session.Checked{}, err
	}
	kind := &fsmpb.Command_PatchAttributes{PatchAttributes: command}
	result, index, err := s.core.Submit(ctx, &fsmpb.Command{Kind: kind})
	if errors.Is(err, fsm.OutdatedPlace) {
		return session.Checked{}, errOtherPlacement
	}
	if err != nil {
		return session.Checked{}, err
	}
	return s.shown(fsm.RecordOf(result), s.core.WriteMeta(index), openSealed)
}

// addressPatch says whose attributes a patch changes and on whose authority, and tells whether the caller may see
// sealed ones.
func (s *Service) addressPatch(
	ctx context.Context,
	c session.Call,
	command *fsmpb.PatchAttributes,
) (openSealed bool, err error) {
	to, err := s.addressed(ctx, c)
	command.KeyHash, command.Address, command.Caller, command.Validated = to.keyHash, to.address, to.authority, to.judged
	return to.openSealed, err
}

// addressee is the session that a write is about, as commands name it.
type addressee struct {
	keyHash, address []byte
	authority        *fsmpb.Caller // nil = the bearer itself
	judged           bool          // the key was good when it was presented, as far as this node could know
	openSealed       bool          // the caller may see its sealed attributes
}

// addressed finds out about which session a write is, and on whose authority. Apply judges both.
func (s *Service) addressed(ctx context.Context, c session.Call) (to addressee, err error) {
	presented := c.Subject
	if presented == nil {
		if c.Key.IsZero() {
			return to, session.ErrKeyMissing()
		}
		presented = &session.Presented{Key: c.Key, Address: c.Address}
	}
	if c.Subject != nil {
		_, _ = s.find(*presented) // apply judges the key; here it is noted that it is at a wrong address
	}
	hash := presented.Key.Hash()
	to.keyHash, to.address = hash[:], addressBytes(presented.Address)
	p, err := s.writer(ctx, c, session.Roles()...)
	if err != nil {
		return to, err
	}
	to.judged = !p.spent.called(c)
	switch {
	case p.has(session.RoleService, session.RoleAdmin): // also for a service's own session
		to.authority = p.authority(false, fsmpb.Role_ROLE_SERVICE, fsmpb.Role_ROLE_ADMIN)
	case c.Subject != nil:
		return to, session.ErrMayNotPresent()
	}
	known, err := s.namesItsSession(ctx, presented.Key)
	if err == nil && !known {
		err = session.ErrUnauthenticated() // as apply answers to an unknown one
	}
	to.openSealed = c.Subject == nil || p.serves()
	return to, err
}

func changes(patch session.AttributePatch) []*fsmpb.AttributeChange {
	out := make([]*fsmpb.AttributeChange, 0, len(patch))
	for _, a := range newAttributes(session.Attributes(patch)) {
		if session.IsDeletion(a.Value) {
			out = append(out, &fsmpb.AttributeChange{Name: a.Name, Delete: true})
		} else {
			out = append(out, &fsmpb.AttributeChange{Name: a.Name, Value: a.Value})
		}
	}
	return out
}

// Logout implements session.Sessions.
func (s *Service) Logout(ctx context.Context, c session.Call) (session.Meta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	revoke := &fsmpb.RevokeSession{}
	key := c.Key
	if c.Subject != nil {
		p, err := s.writer(ctx, c, session.RoleAdmin, session.RoleService)
		if session.CodeOf(err) == session.CodeForbidden {
			return session.Meta{}, session.ErrMayNotPresent()
		}
		if err != nil {
			return session.Meta{}, err
		}
		key, revoke.Caller = c.Subject.Key, p.authority(false, fsmpb.Role_ROLE_SERVICE, fsmpb.Role_ROLE_ADMIN)
	}
	if key.IsZero() {
		return session.Meta{}, session.ErrKeyMissing()
	}
	if known, err := s.namesItsSession(ctx, key); err != nil || !known {
		return s.core.WriteMeta(s.fsm.Index()), err
	}
	hash := key.Hash()
	revoke.KeyHash = hash[:]
	if c.Subject == nil {
		revoke.Address = addressBytes(c.Address)
	}
	return s.write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: revoke}})
}

// write submits a command whose result is only its success.
func (s *Service) write(ctx context.Context, c *fsmpb.Command) (session.Meta, error) {
	_, index, err := s.core.Submit(ctx, c)
	if err != nil {
		return session.Meta{}, err
	}
	return s.core.WriteMeta(index), nil
}

// GetSession implements session.Sessions.
func (s *Service) GetSession(ctx context.Context, c session.Call, id session.ID) (session.Checked, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	p, err := s.authenticate(ctx, c)
	if err != nil {
		return session.Checked{}, err
	}
	if err := s.useUnlessLocal(ctx, p); err != nil {
		return session.Checked{}, err
	}
	r, ok := s.fsm.SessionByID(id)
	if !ok || (r.User != p.record.User && !p.has(session.RoleAdmin)) {
		return session.Checked{}, session.ErrNoSuchSession()
	}
	return s.checked(r, s.core.ReadMeta(c, p.point)), nil
}

func (s *Service) useUnlessLocal(ctx context.Context, p *principal) error {
	if !p.extends() {
		return nil
	}
	return s.useCaller(ctx, p)
}

// mayList tells whether p may see what f selects.
func (p *principal) mayList(f session.Filter) error {
	if p.has(session.RoleAdmin) || (f.User != "" && f.User == p.record.User) {
		return nil
	}
	return session.ErrListOfOthers()
}
