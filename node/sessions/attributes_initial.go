package sessions

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

// initialAttributes are the attributes of a session that is being created.
type initialAttributes struct {
	plain, reserved    session.Attributes
	sealed             session.Attributes // supplied by the login
	carriedSealed      session.Attributes // sealed attributes of the replaced session
	carriedCredentials json.RawMessage    // plaintext credentials of the session that the login replaces; nil = none

	wantsSealed      bool // the login supplies sealed attributes
	implicitSeal     bool // the credentials are sealed although the caller did not request it
	newCredentials   bool // the login supplies those credentials
	invalidCallerKey bool // the login came with an invalid key
}

// sealingCredentials returns a with the credentials attribute, whether supplied or inherited from the replaced session,
// moved to the attributes to encrypt.
func (a initialAttributes) sealingCredentials() initialAttributes {
	value, own := a.plain[contract.CredentialsAttribute]
	if !own {
		value = a.carriedCredentials
	}
	if value == nil {
		return a
	}
	a.implicitSeal, a.newCredentials = true, own
	if !own {
		a.carriedSealed = withCredentials(a.carriedSealed, value)
		return a
	}
	a.plain, a.sealed = maps.Clone(a.plain), withCredentials(a.sealed, value)
	delete(a.plain, contract.CredentialsAttribute)
	return a
}

// storeInitialAttributes puts a new session's attributes into the command or, if the policy makes them node-local, into
// this node's memory, merged with those of the replaced session.
func (s *LoginService) storeInitialAttributes(
	id session.ID, create *fsmpb.CreateSession, params fsm.LoginPolicySettings, initial initialAttributes,
) error {
	seals := s.credentials.sealsAtLogin(create, params)
	if seals {
		initial = initial.sealingCredentials()
	}
	create.AttributesLocal = params.Attributes == session.AttributesLocal
	create.Attributes, create.Carried = encodeReservedAttributes(initial.reserved), nil
	create.WritesLocal = create.AttributesLocal && len(initial.plain) > 0
	s.local.drop(id)
	switch {
	case !create.AttributesLocal:
		return s.sealInitialAttributes(id, create, initial)
	case initial.wantsSealed:
		return errCannotSealNodeLocalAttributes()
	case initial.newCredentials:
		return errCredentialsAttributeNodeLocal()
	}
	all := session.Attributes{}
	if loginReplacesSession(create) {
		old, found := s.fsm.SessionByKey(session.KeyHash(create.Replaces))
		inherits := found && loginInheritsAttributes(old, create.User, core.DecodeAddress(create.Address)) &&
			fsm.LoginInheritsAttributes(old.AttributesWrite, params.AttributesWrite)
		if inherits && old.AttributesLocal {
			all = s.local.get(old.ID)
		}
	}
	if seals {
		delete(all, contract.CredentialsAttribute)
	}
	maps.Copy(all, initial.plain)
	return s.local.patch(id, newLocalOwner(create.User, params.Policy, create.Trusted), session.AttributePatch(all))
}

func withCredentials(a session.Attributes, value json.RawMessage) session.Attributes {
	out := session.Attributes{}
	maps.Copy(out, a)
	out[contract.CredentialsAttribute] = value
	return out
}

// sealInitialAttributes puts the initial attributes into the command, sealing them where required.
func (s *LoginService) sealInitialAttributes(
	id session.ID, create *fsmpb.CreateSession, initial initialAttributes,
) error {
	if initial.implicitSeal {
		credentials, own := initial.sealed[contract.CredentialsAttribute]
		if !own {
			credentials = initial.carriedSealed[contract.CredentialsAttribute]
		}
		if err := s.credentials.validate(credentials); err != nil {
			return err
		}
	}
	if err := s.limits.CheckSealedValueSizes(initial.sealed); err != nil {
		return err
	}
	sealed, err := s.sealing.SealAttributes(id, initial.sealed)
	if err != nil {
		return err
	}
	create.Attributes = slices.Concat(encodeAttributes(initial.plain), create.Attributes, sealed)
	create.Carried, err = s.sealing.SealAttributes(id, initial.carriedSealed)
	return err
}
