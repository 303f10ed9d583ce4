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
// key is not an error. A key of another audience counts as unknown, and stays valid.
func (s *RevocationService) Logout(ctx context.Context, c contract.Call) (session.ResponseMeta, error) {
	ctx, cancel := s.core.WithTimeout(ctx)
	defer cancel()
	revoke := &fsmpb.RevokeSession{}
	key := c.Key
	if c.Subject != nil {
		p, err := s.authorizer.AuthorizeWrite(ctx, c, contract.ScopeActForUsers)
		if session.CodeOf(err) == session.CodeForbidden {
			return session.ResponseMeta{}, access.ErrOtherKeyForbidden()
		}
		if err != nil {
			return session.ResponseMeta{}, err
		}
		key, revoke.Caller = c.Subject.Key, p.Caller(contract.ScopeActForUsers)
	}
	if key.IsZero() {
		return session.ResponseMeta{}, access.ErrKeyMissing()
	}
	if known, err := s.keys.AdmitTarget(ctx, c); err != nil || !known {
		return s.core.ResponseMetaForWrite(s.fsm.Index()), err
	}
	hash := key.Hash()
	revoke.KeyHash = hash[:]
	if c.Subject == nil {
		revoke.Address = core.EncodeAddress(c.Address)
	}
	return s.core.Write(ctx, &fsmpb.Command{Kind: &fsmpb.Command_RevokeSession{RevokeSession: revoke}})
}
