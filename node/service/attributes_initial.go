package service

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/session"
)

// firstAttributes are those of a session that is to be made.
type firstAttributes struct {
	open, reserved session.Attributes
	sealed         session.Attributes // the log-in's own
	taken          session.Attributes // the sealed ones that it carries over
	carried        json.RawMessage    // the credentials in the clear that it carries over; nil = none

	sealing     bool // the log-in asks for sealed ones
	unasked     bool // credentials are among the sealed ones without being asked for
	credentials bool // those are the log-in's own
	deadCaller  bool // the log-in came with a key that opens nothing
}

// place puts a session's first attributes into the command, or where its policy says so into this node's memory, where
// those of the session that it replaces may be already.
func (s *Service) place(id session.ID, create *fsmpb.CreateSession, terms fsm.LoginTerms, first firstAttributes) error {
	seals := s.sealsCredentials(create, terms)
	if seals {
		first = first.withCredentialsSealed()
	}
	create.AttributesLocal = terms.Attributes == session.AttributesLocal
	create.Attributes, create.Carried = newReserved(first.reserved), nil
	create.WritesLocal = create.AttributesLocal && len(first.open) > 0
	s.local.drop(id)
	switch {
	case !create.AttributesLocal:
		return s.sealFirst(id, create, first)
	case first.sealing:
		return errSealLocal()
	case first.credentials:
		return session.ErrCredentialsLocal()
	}
	all := session.Attributes{}
	if takesAlong(create) {
		if old, ok := s.fsm.SessionByKey(session.KeyHash(create.Replaces)); ok && old.AttributesLocal &&
			carriesOver(
				old,
				create.User,
				addressFrom(create.Address),
			) && fsm.CarriesAttributes(old.AttributesWrite, terms.AttributesWrite) {
			all = s.local.get(old.ID)
		}
	}
	if seals {
		delete(all, session.CredentialsAttribute)
	}
	maps.Copy(all, first.open)
	return s.local.change(id, session.AttributePatch(all))
}

// withCredentialsSealed moves the credentials to what is sealed: the log-in's own, or those that it carries over.
func (f firstAttributes) withCredentialsSealed() firstAttributes {
	value, own := f.open[session.CredentialsAttribute]
	if !own {
		value = f.carried
	}
	if value == nil {
		return f
	}
	f.unasked, f.credentials = true, own
	if !own {
		f.taken = withCredentials(f.taken, value)
		return f
	}
	f.open, f.sealed = maps.Clone(f.open), withCredentials(f.sealed, value)
	delete(f.open, session.CredentialsAttribute)
	return f
}

func withCredentials(a session.Attributes, value json.RawMessage) session.Attributes {
	out := session.Attributes{}
	maps.Copy(out, a)
	out[session.CredentialsAttribute] = value
	return out
}

// sealFirst puts the first attributes into the command, sealed where they are to be.
func (s *Service) sealFirst(id session.ID, create *fsmpb.CreateSession, first firstAttributes) error {
	if first.unasked {
		credentials, own := first.sealed[session.CredentialsAttribute]
		if !own {
			credentials = first.taken[session.CredentialsAttribute]
		}
		if err := s.takesCredentials(credentials); err != nil {
			return err
		}
	}
	if err := s.config.Attributes.CheckSealed(first.sealed); err != nil {
		return err
	}
	sealed, err := s.sealing.Seal(id, first.sealed)
	if err != nil {
		return err
	}
	create.Attributes = slices.Concat(newAttributes(first.open), create.Attributes, sealed)
	create.Carried, err = s.sealing.Seal(id, first.taken)
	return err
}
