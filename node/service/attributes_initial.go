package service

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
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

// storeInitialAttributes puts a new session's attributes into the command or, if the policy makes them node-local, into
// this node's memory, merged with those of the replaced session.
func (s *Service) storeInitialAttributes(
	id session.ID, create *fsmpb.CreateSession, params fsm.LoginPolicySettings, initial initialAttributes,
) error {
	seals := s.loginSealsCredentialsAttribute(create, params)
	if seals {
		initial = initial.withCredentialsMarkedForSealing()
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
		if old, ok := s.fsm.SessionByKey(session.KeyHash(create.Replaces)); ok && old.AttributesLocal &&
			loginInheritsAttributes(
				old,
				create.User,
				addressFromBytes(create.Address),
			) && fsm.LoginInheritsAttributes(old.AttributesWrite, params.AttributesWrite) {
			all = s.local.get(old.ID)
		}
	}
	if seals {
		delete(all, contract.CredentialsAttribute)
	}
	maps.Copy(all, initial.plain)
	return s.local.patch(id, session.AttributePatch(all))
}

// withCredentialsMarkedForSealing returns f with the credentials attribute, whether supplied or inherited from the
// replaced session, moved to the attributes to encrypt.
func (f initialAttributes) withCredentialsMarkedForSealing() initialAttributes {
	value, own := f.plain[contract.CredentialsAttribute]
	if !own {
		value = f.carriedCredentials
	}
	if value == nil {
		return f
	}
	f.implicitSeal, f.newCredentials = true, own
	if !own {
		f.carriedSealed = withCredentials(f.carriedSealed, value)
		return f
	}
	f.plain, f.sealed = maps.Clone(f.plain), withCredentials(f.sealed, value)
	delete(f.plain, contract.CredentialsAttribute)
	return f
}

func withCredentials(a session.Attributes, value json.RawMessage) session.Attributes {
	out := session.Attributes{}
	maps.Copy(out, a)
	out[contract.CredentialsAttribute] = value
	return out
}

// sealInitialAttributes puts the initial attributes into the command, sealing them where required.
func (s *Service) sealInitialAttributes(id session.ID, create *fsmpb.CreateSession, initial initialAttributes) error {
	if initial.implicitSeal {
		credentials, own := initial.sealed[contract.CredentialsAttribute]
		if !own {
			credentials = initial.carriedSealed[contract.CredentialsAttribute]
		}
		if err := s.validateCredentials(credentials); err != nil {
			return err
		}
	}
	if err := s.config.Attributes.CheckSealedValueSizes(initial.sealed); err != nil {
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
