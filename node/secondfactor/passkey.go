package secondfactor

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/webauthn"

	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/jsonlimit"
)

const (
	// ChallengeBytes is the length of a Ceremony's challenge; WebAuthn requires at least 16.
	ChallengeBytes = 32
	// HandleBytes is the length of fsmpb.SecondFactors.Handle.
	HandleBytes = 16

	maxPublicKeyBytes = 1024 // a COSE key for RSA with 4,096 bits has about 530
)

// Ceremony is one WebAuthn registration or authentication. It requires user presence, but neither user verification nor
// attestation, because the password is the other factor.
type Ceremony struct {
	Host      string // the relying party ID; pages at any port of exactly this host are accepted
	User      string
	Challenge []byte
	Factors   *fsmpb.SecondFactors
}

// ceremonyUser presents a Ceremony as a webauthn.User with the passkeys of its host.
type ceremonyUser struct{ Ceremony }

func (u ceremonyUser) WebAuthnID() []byte          { return u.Factors.Handle }
func (u ceremonyUser) WebAuthnName() string        { return u.User }
func (u ceremonyUser) WebAuthnDisplayName() string { return u.User }

func (u ceremonyUser) WebAuthnCredentials() (all []webauthn.Credential) {
	for _, p := range u.Factors.Passkeys {
		if p.Host == u.Host {
			all = append(all, webauthn.Credential{
				ID: p.Id, PublicKey: p.PublicKey, Flags: webauthn.CredentialFlags{BackupEligible: p.BackupEligible},
				Authenticator: webauthn.Authenticator{SignCount: p.SignCount},
			})
		}
	}
	return all
}

// relyingParty returns the verifier for a response from origin. Any origin that is not a secure one of the host is
// replaced, so that the verification fails.
func (c Ceremony) relyingParty(origin string) (*webauthn.WebAuthn, error) {
	u, err := url.Parse(origin)
	isLocalhost := strings.HasSuffix("."+c.Host, ".localhost")
	if err != nil || u.Hostname() != c.Host || (u.Scheme != "https" && !isLocalhost) {
		origin = "https://" + c.Host
	}
	return webauthn.New(&webauthn.Config{
		RPID: c.Host, RPDisplayName: c.Host, RPOrigins: []string{origin},
		AuthenticatorSelection: protocol.AuthenticatorSelection{
			ResidentKey: protocol.ResidentKeyRequirementPreferred, UserVerification: protocol.VerificationPreferred,
		},
	})
}

func (c Ceremony) sessionData() webauthn.SessionData {
	return webauthn.SessionData{
		Challenge: base64.RawURLEncoding.EncodeToString(c.Challenge), UserID: c.Factors.Handle,
		CredParams: webauthn.CredentialParametersDefault(),
	}
}

// CreationOptions returns the JSON options of navigator.credentials.create, or "" if the host cannot have passkeys, as
// an IP address cannot.
func (c Ceremony) CreationOptions() string {
	party, err := c.relyingParty("")
	if err != nil {
		return ""
	}
	creation, _, err := party.BeginRegistration(ceremonyUser{c})
	if err != nil {
		return ""
	}
	creation.Response.Challenge = c.Challenge
	return encodeOptions(creation.Response)
}

// RequestOptions returns the JSON options of navigator.credentials.get, or "" if the user has no passkey at the host.
func (c Ceremony) RequestOptions() string {
	party, err := c.relyingParty("")
	if err != nil {
		return ""
	}
	assertion, _, err := party.BeginLogin(ceremonyUser{c}, webauthn.WithChallenge(c.Challenge))
	if err != nil {
		return ""
	}
	return encodeOptions(assertion.Response)
}

func encodeOptions(options any) string {
	text, _ := json.Marshal(options) // plain data
	return string(text)
}

// maxResponseValues is ample for the JSON of a PublicKeyCredential (WebAuthn Level 3, section 5.1), which has about 20.
const maxResponseValues = 128

// anyKeyOrder accepts CBOR maps with unsorted keys. CTAP2 forbids them, but some authenticators send them (go-webauthn
// 0.19, MIGRATION.md).
var anyKeyOrder = protocol.WithResponsePolicy(protocol.ResponsePolicy{AllowNonCanonicalKeyOrder: true})

// Register verifies the JSON response to CreationOptions, and adds the passkey to Factors. It returns nil if the
// response is invalid or the passkey is already enrolled.
func (c Ceremony) Register(response string) *fsmpb.Passkey {
	if !jsonlimit.IsCheap([]byte(response), maxResponseValues) {
		return nil
	}
	parsed, err := protocol.ParseCredentialCreationResponseBytes([]byte(response), anyKeyOrder)
	if err != nil {
		return nil
	}
	party, err := c.relyingParty(parsed.Response.CollectedClientData.Origin)
	if err != nil {
		return nil
	}
	dropAttestation(&parsed.Response.AttestationObject)
	created, err := party.CreateCredential(ceremonyUser{c}, c.sessionData(), parsed)
	if err != nil || len(created.PublicKey) > maxPublicKeyBytes || c.indexOf(created.ID) >= 0 {
		return nil
	}
	passkey := &fsmpb.Passkey{
		Id: created.ID, PublicKey: created.PublicKey, Host: c.Host, SignCount: created.Authenticator.SignCount,
		BackupEligible: created.Flags.BackupEligible,
	}
	c.Factors.Passkeys = append(c.Factors.Passkeys, passkey)
	return passkey
}

// dropAttestation removes a statement that was not requested, as a browser does (WebAuthn Level 3, section 5.1.3).
// Without trusted roots it proves nothing, and the client would choose the keys, and thus the cost, of its signatures.
func dropAttestation(a *protocol.AttestationObject) {
	a.Format = string(protocol.AttestationFormatNone)
	a.AttStatement = nil
	a.SubStatements = nil
}

// Authenticate verifies the JSON response to RequestOptions, and records the passkey's signature counter in Factors. It
// rejects a counter that has not increased, which indicates a cloned authenticator.
func (c Ceremony) Authenticate(response string) bool {
	if !jsonlimit.IsCheap([]byte(response), maxResponseValues) {
		return false
	}
	parsed, err := protocol.ParseCredentialRequestResponseBytes([]byte(response), anyKeyOrder)
	if err != nil {
		return false
	}
	party, err := c.relyingParty(parsed.Response.CollectedClientData.Origin)
	if err != nil {
		return false
	}
	used, err := party.ValidateLogin(ceremonyUser{c}, c.sessionData(), parsed)
	if err != nil || used.Authenticator.CloneWarning {
		return false
	}
	c.Factors.Passkeys[c.indexOf(used.ID)].SignCount = used.Authenticator.SignCount
	return true
}

func (c Ceremony) indexOf(id []byte) int {
	return slices.IndexFunc(c.Factors.Passkeys, func(p *fsmpb.Passkey) bool { return bytes.Equal(p.Id, id) })
}
