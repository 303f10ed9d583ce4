package sessions

import (
	"context"
	"encoding/json"
	"maps"
	"net/netip"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// inheritSealedAttributes copies the sealed attributes of the replaced session into a login. The state machine copies
// plaintext attributes itself, but a sealed value opens only in its own session. The login's attributes take
// precedence, and nothing is copied if the old key is invalid. Plaintext credentials are tracked separately, because
// the new session may seal them. The state machine rejects the login if either has changed since.
func (s *LoginService) inheritSealedAttributes(
	ctx context.Context, create *fsmpb.CreateSession, initial initialAttributes,
) (initialAttributes, error) {
	create.CarriedDigest = nil
	if !loginReplacesSession(create) || s.credentials.sealsNothing() {
		return initial, nil
	}
	hash := session.KeyHash(create.Replaces)
	old, ok := s.fsm.SessionByKey(hash)
	if !ok { // the old session may just have been created on another node
		if err := s.core.CatchUp(ctx); err != nil {
			return initial, err
		}
		old, ok = s.fsm.SessionByKey(hash)
	}
	if !ok || !loginInheritsAttributes(old, create.User, core.DecodeAddress(create.Address)) {
		return initial, nil
	}
	digest := fsm.InheritedAttributesDigest(old.Attributes)
	create.CarriedDigest = digest[:]
	if _, own := initial.sealed[contract.CredentialsAttribute]; !own && !old.AttributesLocal {
		initial.carriedCredentials = plainAttributes(old.Attributes)[contract.CredentialsAttribute]
	}
	before, err := s.sealing.OpenAttributes(old.ID, old.Attributes)
	if err != nil || before == nil {
		return initial, err
	}
	maps.DeleteFunc(before, func(name string, _ json.RawMessage) bool {
		_, inTheClear := initial.plain[name]
		_, sealed := initial.sealed[name]
		return inTheClear || sealed
	})
	initial.carriedSealed = before
	return initial, nil
}

// loginReplacesSession reports whether a login may replace a session. A permanent session replaces none.
func loginReplacesSession(create *fsmpb.CreateSession) bool {
	return len(create.Replaces) > 0 && !create.Permanent
}

// loginInheritsAttributes reports whether a login inherits the attributes of the session that it replaces. It mirrors
// the state machine's rule.
func loginInheritsAttributes(old fsm.SessionRecord, user string, address netip.Addr) bool {
	return contract.LoginInheritsAttributesFrom(user, old.User) && !old.Permanent &&
		(old.BindAddress != session.BindStrict || !access.IsAddressMismatch(old, address))
}
