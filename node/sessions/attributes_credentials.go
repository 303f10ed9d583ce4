package sessions

import (
	"context"
	"slices"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/node/internal/access"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/node/sealing"
	"github.com/hydrastore/hydrastore/session"
)

// credentialSealer seals the attribute contract.CredentialsAttribute where a policy requires that, although the caller
// has not asked for it.
type credentialSealer struct {
	core             *core.Core
	sealing          *sealing.Keyring
	keys             *access.Keys
	limits           contract.AttributeLimits
	plainCredentials bool
}

// sealsAtLogin reports whether the session that a login creates must store its credentials attribute encrypted. It uses
// the user's default policy as of the password check; if that has changed since, the state machine rejects the login.
func (cs *credentialSealer) sealsAtLogin(create *fsmpb.CreateSession, params fsm.LoginPolicySettings) bool {
	method := session.MethodPassword
	switch {
	case create.Trusted:
		method = session.MethodService
	case create.External != nil:
		method = session.MethodDirectory
	}
	return !cs.plainCredentials && contract.MustSealCredentialsAttribute(params.Policy, []session.Method{method})
}

// seals is sealsAtLogin for an existing session.
func (cs *credentialSealer) seals(r fsm.SessionRecord) bool {
	return !cs.plainCredentials && contract.MustSealCredentialsAttribute(r.Policy, r.Methods)
}

// sealsNothing reports whether no session has a sealed attribute or credentials that must be sealed.
func (cs *credentialSealer) sealsNothing() bool {
	return cs.plainCredentials && cs.sealing.KeyCount() == 0
}

// sealInPatch seals the credentials in a patch before they reach the log, if the target session stores them sealed.
func (cs *credentialSealer) sealInPatch(ctx context.Context, c contract.Call, command *fsmpb.PatchAttributes) error {
	i := slices.IndexFunc(
		command.Changes,
		func(a *fsmpb.AttributeChange) bool { return a.Name == contract.CredentialsAttribute && !a.Delete },
	)
	if i < 0 || cs.plainCredentials {
		return nil
	}
	change := command.Changes[i]
	if _, _, sealed := fsm.SplitSealedValue(change.Value); sealed {
		return nil
	}
	r, err := cs.findTarget(ctx, c)
	if err != nil || !cs.seals(r) {
		return err
	}
	if err := cs.validate(change.Value); err != nil {
		return err
	}
	sealed, err := cs.sealing.SealAttributes(r.ID, session.Attributes{change.Name: change.Value})
	if err != nil {
		return err
	}
	change.Value = sealed[0].Value
	return nil
}

// findTarget looks up the session that the call acts on. Local state suffices if the session's policy, which never
// changes, seals no credentials, or if its credentials are already encrypted. Otherwise it waits for a read index.
func (cs *credentialSealer) findTarget(ctx context.Context, c contract.Call) (fsm.SessionRecord, error) {
	key, unknown := c.Key, session.ErrUnauthenticated()
	if c.Subject != nil {
		key, unknown = c.Subject.Key, access.ErrPresentedKeyInvalid()
	}
	if r, ok := cs.keys.Session(key); ok && (r.Policy != contract.PresetTokenizer || cs.seals(r)) {
		return r, nil
	}
	if err := cs.core.CatchUp(ctx); err != nil {
		return fsm.SessionRecord{}, err
	}
	r, ok := cs.keys.Session(key)
	if !ok {
		return fsm.SessionRecord{}, unknown
	}
	return r, nil
}

// validate checks that credentials can be sealed.
func (cs *credentialSealer) validate(value []byte) error {
	if _, err := cs.sealing.ActiveKey(); err != nil {
		return errCredentialsNeedSealKey()
	}
	return contract.CheckCredentialsAttributeSize(value, cs.limits)
}

// errCredentialsNeedSealKey rejects a CredentialsAttribute when the cluster has no seal key.
func errCredentialsNeedSealKey() *session.Error {
	return &session.Error{Code: session.CodeConflict, Field: "attributes",
		Message: `"credentials" is kept sealed under the policy "tokenizer", and there is no seal key: ` +
			`set the same encryption.passphrase on all nodes, or store it unencrypted with encryption.seal_credentials: false`}
}

// errCredentialsAttributeNodeLocal rejects a CredentialsAttribute under a policy with node-local attributes.
func errCredentialsAttributeNodeLocal() *session.Error {
	return session.Invalid(
		"attributes",
		`"credentials" is kept sealed under the policy "tokenizer", and attributes: local cannot seal values: `+
			`set attributes: shared in the policy, or set encryption.seal_credentials: false`,
	)
}
