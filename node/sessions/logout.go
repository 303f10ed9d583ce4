package sessions

import (
	"context"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// RevocationService revokes sessions.
type RevocationService struct {
	core       *core.Core
	fsm        *fsm.Machine
	authorizer *access.Authorizer
	keys       *access.Keys
	owner      string
	scans      *fairqueue.Semaphore // see listSelected
}

// Logout revokes the target session. Once it returns, no node accepts the key. It is idempotent: an unknown or expired
// key is not an error, and takes a read instead of a write. A key of another audience counts as unknown, and stays
// valid.
func (s *RevocationService) Logout(ctx context.Context, c contract.Call) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	revoke := &fsmpb.RevokeSession{}
	key := c.Key
	if c.Subject != nil {
		caller, err := s.authorizeService(ctx, c)
		if err != nil {
			return session.ResponseMeta{}, err
		}
		key, revoke.Caller = c.Subject.Key, caller
	}
	if key.IsZero() {
		return session.ResponseMeta{}, access.ErrKeyMissing()
	}
	known, err := s.keys.AdmitTarget(ctx, c)
	if err == nil && !known && c.Subject != nil {
		_, err = s.authorizeService(ctx, c) // this node has caught up since, and the state machine will not check
	}
	if err != nil || !known {
		return s.core.ResponseMetaForWrite(s.fsm.Index()), err
	}
	hash := key.Hash()
	revoke.KeyHash = hash[:]
	if c.Subject == nil {
		revoke.Address = core.EncodeAddress(c.Address)
	}
	return s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: revoke}})
}

// authorizeService authorizes a caller that presents another session's key, as far as this node knows.
func (s *RevocationService) authorizeService(ctx context.Context, c contract.Call) (*fsmpb.Caller, error) {
	p, err := s.authorizer.AuthorizeWrite(ctx, c, contract.ScopeActForUsers)
	if session.CodeOf(err) == session.CodeForbidden {
		return nil, access.ErrOtherKeyForbidden()
	}
	if err != nil {
		return nil, err
	}
	return p.Caller(contract.ScopeActForUsers), nil
}
