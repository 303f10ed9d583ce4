package service

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// Alter implements faircom.Service.
func (n *Service) Alter(ctx context.Context, c session.Call, a session.Alteration) (session.Checked, error) {
	ctx, cancel := n.core.WithTimeout(ctx)
	defer cancel()
	command := &fsmpb.AlterSession{MaxAttributesBytes: n.attributeQuota()}
	if a.IdleTimeout != nil {
		if err := session.ValidateOwnIdleTimeout(*a.IdleTimeout); err != nil {
			return session.Checked{}, err
		}
		command.IdleMs = ptr(a.IdleTimeout.Milliseconds())
	}
	patch, err := a.Reserved.Canonical(n.config.Attributes)
	if err != nil {
		return session.Checked{}, err
	}
	command.Changes = changes(patch)
	for _, change := range command.Changes {
		change.Name = session.ReservedAttributePrefix + change.Name
	}
	to, err := n.addressed(ctx, c)
	if err != nil {
		return session.Checked{}, err
	}
	command.KeyHash, command.Address, command.Authority, command.Judged = to.keyHash, to.address, to.authority, to.judged
	result, index, err := n.core.Submit(ctx, &fsmpb.Command{Kind: &fsmpb.Command_AlterSession{AlterSession: command}})
	if err != nil {
		return session.Checked{}, err
	}
	return n.shown(recordFrom(result.GetSession(), fsm.Record{}), n.core.WriteMeta(index), to.openSealed)
}

// newReserved gives reserved attributes the names that they have in the log.
func newReserved(a session.Attributes) []*fsmpb.Attribute {
	out := newAttributes(a)
	for _, attribute := range out {
		attribute.Name = session.ReservedAttributePrefix + attribute.Name
	}
	return out
}
